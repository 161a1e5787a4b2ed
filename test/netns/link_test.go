package netns_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const linkFile = `
cluster:
  nodes:
    lb1: {}
    lb2: {}
groups:
  web:
    protection: vrrp
    preempt: true
    priority: {lb1: 200, lb2: 100}
    instances: [{interface: front, vrid: 51, addresses: [203.0.113.10/24], advert_interval: 200ms}]
`

// hasFrontAddress reports whether a node has the group's address on its interface "front".
func (r *routers) hasFrontAddress(node string) bool {
	out, err := exec.Command("ip", "-n", r.ns(node), "-o", "address", "show", "dev", "front").Output()
	r.must(err)
	return strings.Contains(string(out), "203.0.113.10/")
}

// TestTheCableOfTheHolderIsPulled has a switch between two routers, and pulls the cable of the active one there: it lets
// the address go by itself, says why, and takes it back when the cable is in again.
func TestTheCableOfTheHolderIsPulled(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t)
	sw := "svswitch" + unique()
	r.ip("netns", "add", sw)
	t.Cleanup(func() { exec.Command("ip", "netns", "del", sw).Run() })
	r.ip("-n", sw, "link", "add", "br0", "type", "bridge", "mcast_snooping", "0")
	r.ip("-n", sw, "link", "set", "br0", "up")
	for i, n := range []string{"lb1", "lb2"} {
		r.ip("link", "add", n, "netns", sw, "type", "veth", "peer", "name", "front", "netns", r.ns(n))
		r.ip("-n", sw, "link", "set", n, "master", "br0", "up")
		r.ip("-n", r.ns(n), "address", "add", fmt.Sprintf("203.0.113.%d/24", i+1), "dev", "front")
		r.ip("-n", r.ns(n), "link", "set", "front", "up")
	}
	r.write(linkFile)
	r.start("lb1")
	r.eventually("lb1 has it", func() bool { return r.hasFrontAddress("lb1") })
	r.start("lb2")
	time.Sleep(time.Second) // several adverts

	r.ip("-n", sw, "link", "set", "lb1", "down")
	r.eventually("lb2 has it alone", func() bool { return r.hasFrontAddress("lb2") && !r.hasFrontAddress("lb1") })
	if g := r.group("lb1"); g.Role != "fault" || !strings.Contains(g.Reason, "check link front: interface front has no carrier") {
		t.Errorf("lb1 is %s: %s", g.Role, g.Reason)
	}
	r.ip("-n", sw, "link", "set", "lb1", "up")
	r.eventually("lb1 has it again", func() bool { return r.hasFrontAddress("lb1") && !r.hasFrontAddress("lb2") })
}

const addressLinkFile = `
cluster:
  nodes:
    lb1: {}
    lb2: {}
groups:
  web:
    protection: vrrp
    preempt: true
    priority: {lb1: 200, lb2: 100}
    instances:
      - interface: eth0
        vrid: 51
        advert_interval: 200ms
        virtual_mac: true
        addresses: [192.0.2.10/24]
        excluded:
          - {address: 203.0.113.10/24, interface: front}
          - {address: 198.51.100.1, interface: lo}
          - {address: 198.51.100.2, interface: empty}
          - {address: 198.51.100.3, interface: spare, track_interface: false}
`

// TestTheCableOfAnAddressIsPulled has the adverts on one interface and an address on another one, whose
// cable is pulled. The other addresses are on interfaces that never have a carrier, and keep nobody from holding.
func TestTheCableOfAnAddressIsPulled(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t)
	for _, n := range []string{"lb1", "lb2"} {
		for _, command := range []string{
			"add front up type veth peer name switch", "set switch up",
			"add spare up type veth peer name port",
			"add empty up type bridge", "set port master empty", "set port nomaster",
		} {
			r.ip(append([]string{"-n", r.ns(n), "link"}, strings.Fields(command)...)...)
		}
	}
	r.write(addressLinkFile)
	r.start("lb1")
	r.eventually("lb1 has it", func() bool { return r.hasFrontAddress("lb1") })
	r.start("lb2")

	r.ip("-n", r.ns("lb1"), "link", "set", "switch", "down")
	r.eventually("lb2 has it alone", func() bool { return r.hasFrontAddress("lb2") && !r.hasFrontAddress("lb1") })
	r.prints("lb1", "status", "check link front: interface front has no carrier")
	r.prints("lb1", "doctor", "^problem +interface front +interface front has no carrier",
		"^ok +interface eth0 ", "^ok +interface empty ", "^warning +interface spare .*not tracked")
	r.ip("-n", r.ns("lb1"), "link", "set", "switch", "up")
	r.eventually("lb1 has it again", func() bool { return r.hasFrontAddress("lb1") && !r.hasFrontAddress("lb2") })
}
