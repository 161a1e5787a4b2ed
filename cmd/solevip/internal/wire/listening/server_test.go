package listening

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/database/locate"
)

const file = `
cluster:
  name: shop
  insecure: true
  nodes:
    db1: {address: 10.0.0.5}
    db2: {address: 10.0.0.6}
    arb: {address: 10.0.0.7, role: arbiter}
groups:
  orders:
    protection: lease
    database: {kind: mysql, addresses: {db1: 10.1.0.5, db2: 10.1.0.6}}
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    node_port: 5000
  readers:
    protection: lease
    reads: orders
    instances: [{interface: eth0, vrid: 51, addresses: ["fe80::101/64", "fd00::101/64"]}]
  web:
    protection: lease
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24, 10.0.0.103/24]}]
    virtual_servers:
      www: {addresses: ["10.0.0.102:80"], forwarding: direct, real_servers: [10.0.0.11]}
      sql: {addresses: ["10.0.0.103:3306"], forwarding: direct, real_servers: [10.2.0.5]}
`

func TestTheAddressesThatAConfigurationNeeds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "solevip.yaml")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	conf, err := config.Load(path, config.Options{Node: "db1"})
	if err != nil {
		t.Fatal(err)
	}
	g, _ := conf.Group("orders")
	s := New(conf, path, "db1", g, locate.Found{Place: locate.Place{Port: 3306}}, nil)
	if got := s.required.String(); got != "10.0.0.100, 10.1.0.5, 247.86.19.136, fd00::101" {
		t.Errorf("required: %s", got)
	}
	if got := s.cluster.Without(s.required).String(); got !=
		"10.0.0.5, 10.0.0.103, 10.2.0.5, fd73:6f6c:6576::1388, fe80::101" {
		t.Errorf("also allowed: %s", got)
	}
}

func TestAProxysPortIsNotTakenForAStoppedServers(t *testing.T) {
	stored := &exposure.Policy{Ports: []uint16{3306}}
	for name, c := range map[string]struct {
		pid                   int
		key, configured, want uint16
	}{
		"stopped behind a proxy":       {key: 6033, configured: 3306, want: 3306},
		"its configuration is unknown": {key: 6033, want: 3306},
		"stopped without a proxy":      {key: 3306, configured: 3306},
		"moved to the key's port":      {key: 3307, configured: 3307},
		"running at the key's port":    {pid: 7, key: 3307, configured: 3306},
	} {
		at := locate.Found{Place: locate.Place{Port: c.key}, Configured: locate.Place{Port: c.configured}, PID: c.pid}
		if got := findBackendPort(at, stored); got != c.want {
			t.Errorf("%s: the backend port is %d, want %d", name, got, c.want)
		}
	}
}
