package netns_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The configuration of a NAT gateway. Its notify_master matters only with conntrackd's external cache.
const gatewayConf = `
global_defs {
  router_id NODE
  script_user root
  vrrp_version 3
}
vrrp_instance gateway {
  interface eth0
  virtual_router_id 51
  priority PRIORITY
  advert_int 1
  virtual_ipaddress {
    192.0.2.100/24
    198.51.100.100/24 dev eth1
  }
  notify_master HERE/commit
}
`

// A gateway passes only the connections that it knows.
const gatewayRules = `table ip gateway {
	chain out { type nat hook postrouting priority 100; ip saddr 192.0.2.0/24 oifname "eth1" snat to 198.51.100.100; }
	chain through { type filter hook forward priority 0; ct state invalid drop; }
	chain in { type filter hook input priority 0; ct state invalid drop; }
}`

// Two gateways copy their tracked connections with conntrackd, as docs/recipes.md shows it.
func TestGatewaysKeepTheirConnections(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	conntrackd := findConntrackd(t)
	for _, tt := range []struct{ program, cache string }{{lab.Keepalived, "off"}, {lab.Solevip, "off"}, {lab.Solevip, "on"}} {
		t.Run(tt.program+" with the external cache "+tt.cache, func(t *testing.T) {
			need.Available(t, lab.Available(tt.program))
			t.Parallel()
			p := newGateways(t, conntrackd, tt.cache == "on")
			p.startGateway("a", tt.program)
			p.awaitGateway("a")
			p.startGateway("b", tt.program)
			p.awaitGateway("a")
			open := p.connectThrough(10)
			for end := time.Now().Add(patience); p.copied(conntrackd, tt.cache == "on") < len(open); time.Sleep(100 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("conntrackd copies no connections")
				}
			}
			p.stop("a")
			p.awaitGateway("b")
			end := time.Now().Add(patience)
			for i, c := range open {
				if err := echo(c, end); err != nil {
					t.Fatalf("connection %d after the move: %v", i, err)
				}
			}
		})
	}
}

func findConntrackd(t *testing.T) string {
	unpacked, _ := filepath.Abs("../../bin/tools/usr/sbin/conntrackd")
	for _, name := range []string{"conntrackd", unpacked} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	need.Missing(t, "needs conntrackd: make setup")
	return ""
}

// newGateways has a client on eth0 of the gateways, a server on eth1, and conntrackd on eth2.
func newGateways(t *testing.T, conntrackd string, externalCache bool) *pair {
	dir, err := os.MkdirTemp("/root", ".solevip-test-") // programs below /tmp could be anybody's
	if err != nil {
		t.Fatal(err)
	}
	p := &pair{t: t, name: "svgate" + unique(), dir: dir, daemons: map[string]*exec.Cmd{}, log: map[string]*bytes.Buffer{"a": {}, "b": {}}}
	t.Cleanup(p.end)
	for _, node := range []string{"sw", "a", "b", "client", "server"} {
		p.run("ip", "netns", "add", p.name+node)
		t.Cleanup(func() { exec.Command("ip", "netns", "del", p.name+node).Run() })
		p.ip(node, "link", "set", "lo", "up")
	}
	for i, lan := range []struct{ network, host string }{{"192.0.2", "client"}, {"198.51.100", "server"}, {"10.9.9", ""}} {
		bridge, link := fmt.Sprint("br", i), fmt.Sprint("eth", i)
		p.ip("sw", "link", "add", bridge, "up", "type", "bridge")
		for host, node := range strings.Fields("a b " + lan.host) {
			p.ip(node, "link", "add", link, "up", "type", "veth", "peer", "name", node+link, "netns", p.name+"sw")
			p.ip("sw", "link", "set", node+link, "master", bridge, "up")
			p.ip(node, "address", "add", fmt.Sprintf("%s.%d/24", lan.network, host+1), "dev", link)
		}
	}
	p.ip("client", "route", "add", "default", "via", "192.0.2.100")
	for i, node := range []string{"a", "b"} {
		here := filepath.Join(dir, node)
		p.run("ip", "netns", "exec", p.name+node, "nft", gatewayRules)
		p.run("ip", "netns", "exec", p.name+node, "sysctl", "net.ipv4.ip_forward=1", "net.netfilter.nf_conntrack_tcp_loose=0", "net.netfilter.nf_conntrack_tcp_be_liberal=1")
		changes := []string{"/run", here, "10.9.9.1", fmt.Sprint("10.9.9.", 1+i), "10.9.9.2", fmt.Sprint("10.9.9.", 2-i)}
		if externalCache {
			changes = append(changes, "DisableExternalCache on", "DisableExternalCache off")
		}
		p.write(node+"/conntrackd.conf", strings.NewReplacer(changes...).Replace(documentedConntrackd(t)))
		p.write(node+"/commit", fmt.Sprintf("#!/bin/sh\n%s -C %s/conntrackd.conf -c || true\n", conntrackd, here))
		p.write(node+"/keepalived.conf", strings.NewReplacer("NODE", node, "HERE", here, "PRIORITY", fmt.Sprint(150-50*i)).Replace(gatewayConf))
		sync := exec.Command("ip", "netns", "exec", p.name+node, conntrackd, "-C", here+"/conntrackd.conf")
		if err := sync.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = sync.Process.Kill(), sync.Wait() })
	}
	p.run(solevip, "import", "-f", dir+"/solevip.yaml", dir+"/a/keepalived.conf", dir+"/b/keepalived.conf")
	return p
}

func documentedConntrackd(t *testing.T) string {
	manual, err := os.ReadFile("../../docs/recipes.md")
	block := regexp.MustCompile("(?s)```conf\n(Sync .*?)```").FindSubmatch(manual)
	if block == nil {
		t.Fatalf("docs/recipes.md shows no conntrackd.conf (%v)", err)
	}
	return string(block[1])
}

func (p *pair) startGateway(node, program string) {
	at := func(name string) string { return filepath.Join(p.dir, node, name) }
	argv := []string{"keepalived", "-n", "-l", "-P", "-f", at("keepalived.conf"), "-p", at("k.pid"), "-r", at("v.pid")}
	if program == lab.Solevip {
		argv = []string{solevip, "run", "-c", filepath.Join(p.dir, "solevip.yaml"), "--node", node, "--state-dir", at("state"), "--run-dir", at("run")}
	}
	cmd := exec.Command("ip", append([]string{"netns", "exec", p.name + node}, argv...)...)
	cmd.Stdout, cmd.Stderr = p.log[node], p.log[node]
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.daemons[node] = cmd
}

func (p *pair) awaitGateway(node string) {
	p.t.Helper()
	if !p.settles(node) {
		p.t.Fatalf("%s; want it on %s\n%s", p.holders(), node, p.logs())
	}
}

// connectThrough opens connections from the client to an echo server.
func (p *pair) connectThrough(count int) (open []net.Conn) {
	const server = "198.51.100.3:7000"
	var l net.Listener
	p.inNamespace("server", func() (err error) { l, err = net.Listen("tcp", server); return err })
	defer l.Close()
	for range count {
		var near net.Conn
		p.inNamespace("client", func() (err error) { near, err = net.DialTimeout("tcp", server, patience); return err })
		far, err := l.Accept()
		if err != nil {
			p.t.Fatal(err)
		}
		p.t.Cleanup(func() { near.Close(); far.Close() })
		go io.Copy(far, far)
		if err := echo(near, time.Now().Add(patience)); err != nil {
			p.t.Fatal(err)
		}
		open = append(open, near)
	}
	return open
}

// copied counts the client's established connections that b knows.
func (p *pair) copied(conntrackd string, externalCache bool) (count int) {
	if externalCache {
		out, _ := exec.Command("ip", "netns", "exec", p.name+"b", conntrackd, "-C", filepath.Join(p.dir, "b/conntrackd.conf"), "-e").Output()
		return strings.Count(string(out), "ESTABLISHED src=192.0.2.3 ")
	}
	const established = 3 // TCP_CONNTRACK_ESTABLISHED
	p.inNamespace("b", func() error {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
		for _, f := range flows {
			if tcp, is := f.ProtoInfo.(*netlink.ProtoInfoTCP); is && tcp.State == established {
				count++
			}
		}
		return err
	})
	return count
}

func (p *pair) inNamespace(node string, do func() error) {
	p.t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		ns, err := netns.GetFromName(p.name + node)
		if err == nil {
			defer ns.Close()
			if err = netns.Set(ns); err == nil {
				err = do()
			}
		}
		done <- err
	}()
	if err := <-done; err != nil {
		p.t.Fatal(err)
	}
}

func echo(c net.Conn, deadline time.Time) error {
	c.SetDeadline(deadline)
	if _, err := c.Write([]byte("x")); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}
