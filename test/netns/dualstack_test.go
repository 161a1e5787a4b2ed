package netns_test

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

const dualFile = `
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
      - {interface: eth0, vrid: 51, advert_interval: 200ms, addresses: [192.0.2.10/24]}
      - {interface: eth0, vrid: 51, advert_interval: 200ms, addresses: ["fe80::10/64", "2001:db8::10/64"]}
`

// TestDualStackMovesTogether: a group with a virtual router of each family, under one number, is on one node as a whole,
// also when only one family's adverts are lost. At lb2's start its link-local address is still to come, as it is when a machine boots.
func TestDualStackMovesTogether(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10", "fe80::10", "2001:db8::10")
	r.write(dualFile)
	r.ip("-n", r.ns("lb2"), "address", "del", "fe80::2/64", "dev", "eth0")
	r.start("lb2")
	stop := r.start("lb1")
	r.await("lb1", "lb2", 10*time.Second)
	r.ip("-n", r.ns("lb2"), "address", "add", "fe80::2/64", "dev", "eth0", "nodad")
	r.stays("lb1", "lb2")
	for _, to := range []string{"192.0.2.10", "fe80::10%eth0", "2001:db8::10"} {
		r.must(r.in("lb2", "ping", "-n", "-c1", "-W5", to))
	}

	r.must(r.in("lb2", "nft", "add table inet fw; add chain inet fw in { type filter hook input priority 0; }; add rule inet fw in meta nfproto ipv6 meta l4proto 112 drop"))
	r.stays("lb1", "lb2")
	if g := r.group("lb2"); g.Epoch != 0 { // it would not have had them for long
		t.Errorf("lb2 was active while the IPv4 adverts were heard: %+v", g)
	}
	r.must(r.in("lb2", "nft", "delete", "table", "inet", "fw"))

	stop()
	r.await("lb2", "lb1", 5*time.Second)
	r.must(r.in("lb1", "ping", "-n", "-c1", "-W5", "fe80::10%eth0"))
	r.start("lb1")
	r.await("lb1", "lb2", 10*time.Second)
}

// TestProtectedDualStack: a lease is on the whole group. A planned move takes both families along, and a daemon
// that hangs loses both, in the kernel.
func TestProtectedDualStack(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, func(o *lab.Options) { o.Protection, o.IPv6 = "lease", true })
	whole := []netip.Addr{lab.VIP, lab.VIPLocal, lab.VIP6}
	r := c.play(lab.SwitchedOver, 0)
	c.holds(r.Successor, whole...)
	c.holds(r.Holder)
	r = c.play(lab.Frozen, 2*c.TTL) // the kernel takes addresses off in whole seconds, after the guard closed
	c.holds(r.Successor, whole...)
	c.holds(r.Holder)
}

// holds waits until a machine's kernel has these of the addresses that move.
func (c *cluster) holds(node string, want ...netip.Addr) {
	c.t.Helper()
	var held []netip.Addr
	var err error
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) { // a kernel can only be asked
		if held, err = c.Holds(node); err == nil && slices.Equal(held, want) {
			return
		}
	}
	c.t.Errorf("%s has %v, want %v; %v", node, held, want, err)
}

const keepalivedDual = `
global_defs {
  router_id NODE
}
vrrp_sync_group WEB {
  group {
    V4
    V6
  }
}
vrrp_instance V4 {
  interface eth0
  virtual_router_id 51
  version 3
  priority PRIORITY
  advert_int 0.2
  mcast_dst_ip 224.0.0.118
  virtual_ipaddress {
    192.0.2.10/32
  }
}
vrrp_instance V6 {
  interface eth0
  virtual_router_id 51
  priority PRIORITY
  advert_int 0.2
  unicast_src_ip 2001:db8::HOST
  unicast_peer {
    2001:db8::PEER
  }
  virtual_ipaddress {
    2001:db8::10/128
    2001:db8::11/128
  }
}
`

// TestKeepalivedIsReplaced takes a pair from keepalived to solevip, one router after the other, with the file that
// import makes: both families, unicast and multicast. The two understand each other on the way.
func TestKeepalivedIsReplaced(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	need.Available(t, lab.Available(lab.Keepalived))
	r := newRouters(t, "192.0.2.10", "2001:db8::10", "2001:db8::11")
	keepalived := map[string]func(){}
	var files []string
	for _, n := range []struct{ name, host, peer, priority string }{{"lb1", "1", "2", "200"}, {"lb2", "2", "1", "100"}} {
		file := filepath.Join(r.dir, n.name+".conf")
		text := strings.NewReplacer("NODE", n.name, "HOST", n.host, "PEER", n.peer, "PRIORITY", n.priority).Replace(keepalivedDual)
		r.must(os.WriteFile(file, []byte(text), 0o600))
		files = append(files, file)
		keepalived[n.name] = r.program(n.name, "keepalived", "--dont-fork", "--vrrp", "--log-console", "--use-file", file,
			"--pid", file+".pid", "--vrrp_pid", file+".vrrp.pid")
	}
	r.await("lb1", "lb2", 10*time.Second)
	report, err := exec.Command(solevip, append([]string{"import", "-f", r.file}, files...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("import: %v\n%s", err, report)
	}

	keepalived["lb2"]() // the backup first
	r.start("lb2")
	r.stays("lb1", "lb2")
	keepalived["lb1"]() // then the active one: it gives up, and solevip takes over
	r.await("lb2", "lb1", 5*time.Second)
	keepalived["lb1"] = r.program("lb1", "keepalived", "--dont-fork", "--vrrp", "--log-console", "--use-file", files[0],
		"--pid", files[0]+".pid", "--vrrp_pid", files[0]+".vrrp.pid")
	r.await("lb1", "lb2", 10*time.Second) // a way back, if it is wanted: keepalived preempts
	keepalived["lb1"]()
	r.await("lb2", "lb1", 5*time.Second)
	r.start("lb1")
	r.await("lb1", "lb2", 10*time.Second)
}

// stays wants the VIPs to be where they are for twice the time after which the active router of these tests counts as down,
// at most 0.8 s.
func (r *routers) stays(on, off string) {
	r.t.Helper()
	for end := time.Now().Add(1600 * time.Millisecond); time.Now().Before(end); time.Sleep(20 * time.Millisecond) { // a kernel can only be asked
		if !r.has(on) || len(r.held(off)) > 0 {
			r.t.Fatalf("%s has %v, %s has %v", on, r.held(on), off, r.held(off))
		}
	}
}
