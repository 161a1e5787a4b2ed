package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const stayFile = `
cluster:
  nodes:
    lb1: {}
    lb2: {}
groups:
  web:
    protection: vrrp
    priority: {lb1: 200, lb2: 100}
    instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.10/24], advert_interval: 200ms}]
`

// TestWhoSleptDoesNotTakeBack stops an active router for a while, as a virtual machine that isn't scheduled, but for less than
// its permit lasts. The other takes over, and keeps the address: nothing preempts here, whatever the priorities are.
func TestWhoSleptDoesNotTakeBack(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10")
	r.write(stayFile)
	r.start("lb1")
	r.await("lb1", "lb2", 10*time.Second)
	r.start("lb2")
	r.prints("lb2", "status", "is active at priority 200")
	r.signal("lb1", "STOP")
	time.Sleep(1500 * time.Millisecond)
	for end := time.Now().Add(tier.Limit(0)); !r.has("lb2"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("lb2 did not take over")
		}
	}
	r.signal("lb1", "CONT")
	r.await("lb2", "lb1", 2*time.Second)
	r.stays("lb2", "lb1")
}

// signal sends a signal to the programs on a router.
func (r *routers) signal(node, name string) {
	r.t.Helper()
	pids, err := exec.Command("ip", "netns", "pids", r.ns(node)).Output()
	r.must(err)
	for _, pid := range strings.Fields(string(pids)) {
		if pid != fmt.Sprint(os.Getpid()) {
			r.must(exec.Command("kill", "-"+name, pid).Run())
		}
	}
}
