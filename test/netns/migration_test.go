package netns_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// migration is a pair of routers as keepalived runs it. In the texts ME is 1 on a and 2 on b, and PEER is the other number.
// LISTED is the same as PEER on a, and the end of a's second address on b.
type migration struct {
	name      string
	network   []string // arguments of ip
	lines     string   // of the instance
	addresses string   // the first is watched
	alone     bool     // each file is imported by itself
	onLo      string   // the source, where it is on lo
}

var migrations = []migration{
	{
		name:    "adverts come from another address than the listed one",
		network: []string{"address add 192.0.2.1ME/24 dev eth0"}, lines: "unicast_peer {\n192.0.2.LISTED\n}", addresses: "192.0.2.100",
	},
	{
		name:  "each file lists all routers",
		lines: "check_unicast_src\nunicast_peer {\n192.0.2.1\n192.0.2.2\n}", addresses: "192.0.2.100",
	},
	{
		name:  "each file is imported alone",
		lines: "unicast_peer {\n192.0.2.PEER/24\n}", addresses: "192.0.2.100", alone: true,
	},
	{
		name:      "a global address comes first",
		addresses: "2001:db8::100\nfe80::100",
	},
	{
		name:    "the source is on lo",
		network: []string{"address add 198.51.100.ME/32 dev lo", "route add 198.51.100.PEER via 192.0.2.PEER"}, onLo: "198.51.100.ME/32",
		lines: "unicast_src_ip 198.51.100.ME\ntrack_src_ip\nunicast_peer {\n198.51.100.PEER\n}", addresses: "192.0.2.100",
	},
	{
		name: "the source is on lo over IPv6",
		network: []string{
			"address add 2001:db8::ME/64 dev eth0 nodad", "address add 2001:db8:ff::ME/128 dev lo nodad", "route add 2001:db8:ff::PEER via 2001:db8::PEER",
		},
		onLo:  "2001:db8:ff::ME/128",
		lines: "unicast_src_ip 2001:db8:ff::ME\nunicast_peer {\n2001:db8:ff::PEER min_ttl 64 max_ttl 64\n}", addresses: "fe80::100",
	},
}

func (m migration) on(node, text string) string {
	if node == "a" {
		return strings.NewReplacer("ME", "1", "PEER", "2", "LISTED", "2").Replace(text)
	}
	return strings.NewReplacer("ME", "2", "PEER", "1", "LISTED", "11").Replace(text)
}

func (m migration) pair(t *testing.T) *pair {
	p := cablePair(t)
	p.virtual = strings.Fields(m.addresses)[0]
	for i, node := range []string{"a", "b"} {
		for _, words := range m.network {
			p.ip(node, strings.Fields(m.on(node, words))...)
		}
		// The interval is short, so that a backup which hears nothing takes over while settles still watches.
		p.write(node+"/keepalived.conf", fmt.Sprintf("global_defs {\nrouter_id %s\nvrrp_version 3\n}\nvrrp_instance VI_1 {\ninterface eth0\nvirtual_router_id 51\n"+
			"priority %d\nadvert_int 0.2\n%s\nvirtual_ipaddress {\n%s\n}\n}\n", node, 150-50*i, m.on(node, m.lines), m.addresses))
	}
	if m.alone {
		p.convert("a")
		p.convert("b")
	} else {
		p.convert("a", "b")
	}
	return p
}

// TestMigrationHasOneHolder replaces keepalived by solevip, one router after the other. At each step the address is on one router.
func TestMigrationHasOneHolder(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, program := range []string{lab.Solevip, lab.Keepalived} {
		need.Available(t, lab.Available(program))
	}
	for _, m := range migrations {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			p := m.pair(t)
			want := func(holder, step string) {
				t.Helper()
				if !p.settles(holder) {
					t.Fatalf("%s: %s; want it on %s\n%s", step, p.holders(), holder, p.logs())
				}
			}
			p.start("b", false)
			want("b", "solevip runs alone") // so that a, below, must take the address from it
			p.start("a", true)
			want("a", "keepalived is active beside solevip")
			p.stop("a")
			want("b", "keepalived is stopped")
			p.start("a", false)
			want("a", "both run solevip")
			if !m.alone { // otherwise the file knows no peer by name
				p.examine("a", "b")
			}
			if m.onLo != "" {
				p.ip("a", "address", "del", m.on("a", m.onLo), "dev", "lo")
				want("b", "a loses its source")
				p.ip("a", "address", "add", m.on("a", m.onLo), "dev", "lo")
				want("a", "and gets it back")
			}
			p.stop("a")
			p.stop("b")
			p.start("b", true)
			want("b", "keepalived runs alone")
			p.start("a", false)
			want("a", "solevip is active beside keepalived")
		})
	}
}

// examine wants check to accept a router's file there, and doctor's test packet to pass between it and its peer.
func (p *pair) examine(node, peer string) {
	p.t.Helper()
	in := []string{"netns", "exec", p.name + node}
	p.run("ip", append(in, p.verb("check", node)...)...)
	doctor := append(p.verb("doctor", node), "--all")
	out, _ := exec.Command("ip", append(in, doctor...)...).CombinedOutput() // a namespace has other faults
	if !regexp.MustCompile(`(?m)^ok +adverts ` + peer).Match(out) {
		p.t.Errorf("doctor on %s:\n%s", node, out)
	}
}
