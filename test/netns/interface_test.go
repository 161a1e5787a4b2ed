package netns_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const lateFile = `
cluster:
  nodes:
    lb1: {}
    lb2: {}
groups:
  web:
    protection: vrrp
    priority: {lb1: 200, lb2: 100}
    instances: [{interface: front, vrid: 52, addresses: [203.0.113.10/24], advert_interval: 200ms}]
`

// TestInterfacesComeLateAndAnew starts a router before its interface is there, and then has both
// interfaces made anew, as a restart of the network does. Nobody reloads anything, and in the end one
// router has the address.
func TestInterfacesComeLateAndAnew(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t)
	r.write(lateFile)
	plug := func(node, own string) {
		r.ip("-n", r.ns(node), "link", "add", "front", "link", "eth0", "type", "macvlan", "mode", "bridge")
		r.ip("-n", r.ns(node), "link", "set", "front", "up")
		r.ip("-n", r.ns(node), "address", "add", own+"/24", "dev", "front")
	}
	has := func(node string) bool {
		out, err := exec.Command("ip", "-n", r.ns(node), "-o", "address", "show").Output()
		r.must(err)
		return strings.Contains(string(out), " 203.0.113.10/")
	}
	one := func() bool { return has("lb1") != has("lb2") }
	says := func(node, what string) bool { // there may be no answer yet
		out, _ := exec.Command(solevip, "status", "--run-dir", filepath.Join(r.dir, node, "run")).Output()
		return strings.Contains(string(out), what)
	}

	r.start("lb1")
	r.eventually("lb1 says what is missing", func() bool { return says("lb1", "interface front:") })
	plug("lb1", "203.0.113.1")
	r.eventually("lb1 has it", func() bool { return has("lb1") })
	plug("lb2", "203.0.113.2")
	r.start("lb2")
	r.eventually("lb2 hears lb1", func() bool { return says("lb2", "is active at priority 200") })

	for _, node := range []struct{ name, own string }{{"lb2", "203.0.113.2"}, {"lb1", "203.0.113.1"}} {
		r.ip("-n", r.ns(node.name), "link", "del", "front")
		plug(node.name, node.own)
		time.Sleep(2 * time.Second) // longer than any of them waits for the other
		r.eventually("one of them has it after the interface of "+node.name+" was made anew", one)
	}

	holder, other := "lb1", "lb2"
	if has(other) {
		holder, other = other, holder
	}
	r.ip("-n", r.ns(holder), "link", "set", "front", "down")
	r.ip("-n", r.ns(holder), "link", "set", "front", "name", "back")
	r.eventually("the other has it after the holder's interface was renamed", func() bool { return has(other) && one() })
	r.ip("-n", r.ns(holder), "link", "set", "back", "name", "front", "address", "02:00:00:00:00:07", "up")
	r.prints(other, "doctor", "^ok +adverts "+holder) // with its old name and a new MAC address
}
