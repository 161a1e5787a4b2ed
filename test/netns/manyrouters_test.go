package netns_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const crossFile = `
cluster:
  nodes:
    lb1: {}
    lb2: {}
groups:
  VI_1:
    protection: vrrp
    preempt: true
    priority: {lb1: 200, lb2: 100}
    instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.10/24], advert_interval: 200ms}]
  VI_2:
    protection: vrrp
    preempt: true
    priority: {lb1: 100, lb2: 200}
    instances: [{interface: eth0, vrid: 52, addresses: [192.0.2.11/24], advert_interval: 200ms}]
`

// TestTwoActiveRouters has each of two routers active for one address. When one stops the other has both, and it gets
// its own back.
func TestTwoActiveRouters(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10", "192.0.2.11")
	r.write(crossFile)
	own := func() bool {
		return slices.Equal(r.held("lb1"), r.vips[:1]) && slices.Equal(r.held("lb2"), r.vips[1:])
	}
	r.start("lb1")
	stop := r.start("lb2")
	r.eventually("each has its own", own)
	for range 10 { // intervals
		if time.Sleep(200 * time.Millisecond); !own() {
			t.Fatalf("lb1 has %v, lb2 has %v", r.held("lb1"), r.held("lb2"))
		}
	}
	stop()
	r.await("lb1", "lb2", 5*time.Second)
	r.start("lb2")
	r.eventually("each has its own again", own)
}

// TestEveryVirtualRouterOfALink has 255 virtual routers of each family on one link, which is as many as there can be.
func TestEveryVirtualRouterOfALink(t *testing.T) {
	tier.Lab(t)
	var file strings.Builder
	var vips []string
	file.WriteString("cluster: {nodes: {lb1: {}, lb2: {}}}\ngroups:\n")
	for _, family := range []string{"v4", "v6"} {
		fmt.Fprintf(&file, "  %s:\n    protection: vrrp\n    priority: {lb1: 200, lb2: 100}\n    announce: {repeat: 1, delay: 0s}\n    instances:\n", family)
		for i := 1; i <= 255; i++ {
			vip, length := fmt.Sprintf("198.51.100.%d", i), 32
			if family == "v6" {
				vip, length = fmt.Sprintf("fe80::5:%x", i), 64
			}
			vips = append(vips, vip)
			fmt.Fprintf(&file, "      - {interface: eth0, vrid: %d, addresses: [\"%s/%d\"]}\n", i, vip, length)
		}
	}
	r := newRouters(t, vips...)
	r.write(file.String())
	stop := r.start("lb1")
	r.await("lb1", "lb2", 20*time.Second)
	r.start("lb2") // not before: who is first stays, and on a busy machine that may be either
	r.stays("lb1", "lb2")
	began := time.Now()
	stop()
	r.await("lb2", "lb1", 10*time.Second)
	figure(fmt.Sprintf("255 virtual routers of each family on a link: moved %.1f s after the holder was told to stop (skew 0.6 s)", time.Since(began).Seconds()))
}

// eventually waits until something is so.
func (r *routers) eventually(what string, is func() bool) {
	r.t.Helper()
	for began := time.Now(); !is(); time.Sleep(20 * time.Millisecond) { // the kernel can only be asked
		if time.Since(began) > patience {
			r.t.Fatalf("not so after %v: %s (lb1: %v, lb2: %v)", patience, what, r.held("lb1"), r.held("lb2"))
		}
	}
}
