package databases

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/dbstate"
)

func TestPeersAreTheMembersByPriority(t *testing.T) {
	conf, err := config.Parse("f", []byte(`
cluster:
  name: orders
  insecure: true
  nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, arb: {address: 10.0.0.3, role: arbiter}}
fencing: {a: {levels: [[{script: {path: /off-a}}]]}, b: {levels: [[{script: {path: /off-b}}]]}}
groups:
  db:
    protection: fence
    database: postgresql
    priority: {a: 100, b: 200}
    instances: [{interface: lo, vrid: 1, addresses: [10.0.0.10/24]}]
`), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort
	got := AccountOf(conf, "a", conf.Groups[0])
	if want := []dbstate.Peer{{Node: "b", Address: at("10.0.0.2:5432")}, {Node: "a", Address: at("10.0.0.1:5432")}}; !slices.Equal(got.Members, want) {
		t.Errorf("the servers are %v, want %v", got.Members, want)
	}
	if got.Exchange != nil {
		t.Error("the password would be exchanged without TLS")
	}
	if got, want := copyPorts(conf, "a"), (map[string]netip.AddrPort{"b": at("10.0.0.2:7421")}); !maps.Equal(got, want) {
		t.Errorf("copies come from %v, want %v", got, want)
	}
}
