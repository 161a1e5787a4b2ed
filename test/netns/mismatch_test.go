package netns_test

import (
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/tier"
)

const modeFile = `
cluster:
  nodes:
    lb1: {address: 192.0.2.1}
    lb2: {address: 192.0.2.2}
groups:
  web:
    protection: vrrp
    priority: {lb1: 200, lb2: 100}
    instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.10/24], advert_interval: 200ms, unicast: UNICAST}]
`

// TestUnicastBesideMulticast has two routers that discard each other's adverts, because one was told to send unicast and the
// other wasn't: each says what it is there, and what it is here.
func TestUnicastBesideMulticast(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10")
	r.write(strings.Replace(modeFile, "UNICAST", "true", 1))
	r.start("lb1")
	r.eventually("lb1 is active", func() bool { return r.has("lb1") })
	r.write(strings.Replace(modeFile, "UNICAST", "false", 1))
	r.start("lb2")
	for node, want := range map[string]string{
		"lb1": "configured differently on 192.0.2.2: the mode is multicast there and unicast here",
		"lb2": "configured differently on 192.0.2.1: the mode is unicast there and multicast here",
	} {
		r.eventually(node+" says: "+want, func() bool { return strings.Contains(strings.Join(r.warnings(node), "\n"), want) })
	}
}

// warnings are what a router's daemon warns of.
func (r *routers) warnings(node string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, _ := exec.CommandContext(ctx, solevip, "status", "-o", "json", "--run-dir", filepath.Join(r.dir, node, "run")).Output()
	var s api.Status
	_ = json.Unmarshal(out, &s) // not yet
	return s.Warnings
}
