package netns_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/tier"
)

// proxies is two routers with a proxy's configuration, as most people have it: a VIP by VRRP alone, and a check that
// lowers the priority.
type proxies struct{ *routers }

const proxyFile = `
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
      - {interface: eth0, vrid: 51, addresses: [192.0.2.10/24]}
    checks:
      - {name: nginx, script: {path: %s}, interval: 3s, fall: 2, rise: 3, weight: -150}
`

// nginx answers as the file of its router says: broken or not.
const nginx = "#!/bin/sh\n[ -e \"${0%/*}/$SOLEVIP_NODE.broken\" ] && echo 'nginx is not running' && exit 1\nexit 0\n"

func newProxies(t *testing.T) proxies {
	t.Helper()
	p := proxies{newRouters(t, "192.0.2.10")}
	// A check may not be one that others could change, and a temporary directory is everybody's.
	safe, err := os.MkdirTemp("/root", ".solevip-test-")
	p.must(err)
	t.Cleanup(func() { os.RemoveAll(safe) })
	p.dir = safe
	check := filepath.Join(safe, "check")
	p.must(os.WriteFile(check, []byte(nginx), 0o755))
	p.write(fmt.Sprintf(proxyFile, check))
	return p
}

func (p proxies) check(node string) api.Check {
	p.t.Helper()
	g := p.group(node)
	i := slices.IndexFunc(g.Checks, func(c api.Check) bool { return c.Name == "nginx" })
	if i < 0 {
		p.t.Fatalf("status of %s: %+v", node, g)
	}
	return g.Checks[i]
}

// TestProxyWhoseServerStops is what every proxy pair has: nginx is checked every 3 s, fall 2, rise 3, weight -150, and the
// routers have 200 and 100. The VIP follows nginx, and comes back with it.
func TestProxyWhoseServerStops(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newProxies(t)
	p.start("lb1")
	p.start("lb2")
	p.await("lb1", "lb2", 10*time.Second)

	broken := filepath.Join(p.dir, "lb1.broken")
	began := time.Now()
	p.must(os.WriteFile(broken, nil, 0o644))
	p.await("lb2", "lb1", 15*time.Second)
	away := time.Since(began)
	if c := p.check("lb1"); c.State != "bad" || !strings.Contains(c.Reason, "nginx is not running") || c.Weight != -150 {
		t.Errorf("check on lb1: %+v", c)
	}
	if c := p.check("lb2"); c.State != "good" {
		t.Errorf("check on lb2: %+v", c)
	}
	began = time.Now()
	p.must(os.Remove(broken))
	p.await("lb1", "lb2", 20*time.Second)
	back := time.Since(began)
	// Two runs that fail lie 3 to 6 s after the fault, three that succeed 6 to 9 s after its end; then adverts every second.
	if away < 3*time.Second || away > tier.Limit(11*time.Second) || back < 6*time.Second || back > tier.Limit(14*time.Second) {
		t.Errorf("away after %v, back after %v", away, back)
	}
	figure(fmt.Sprintf("proxy, nginx stops (3 s x 2, weight -150): moved after %.1f s, back %.1f s after it runs again", away.Seconds(), back.Seconds()))
}
