package netns_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The configuration of one router of a pair. HERE is its folder, and what differs between the two stands in capitals, too.
const oneOfAPair = `
global_defs {
  router_id NODE
  script_user root
  vrrp_version 3
}
vrrp_script service {
  script "HERE/check 'the service' a&b"
  interval EVERY
}
track_file drain {
  file HERE/drain
  weight -1
}
vrrp_instance VI_1 {
  interface eth0
  virtual_router_id 51
  priority PRIORITY
  advert_int 0.2
  virtual_ipaddress {
    192.0.2.100/24
  }
  track_script {
    service
  }
  track_file {
    drain
  }
}
`

// TestImportedPairDoesAsKeepalived has keepalived, and solevip with the file that import makes of the same configuration, go through the
// same events. Each time the same node ends up with the address.
func TestImportedPairDoesAsKeepalived(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, program := range []string{lab.Solevip, lab.Keepalived} {
		need.Available(t, lab.Available(program))
	}
	for _, program := range []string{"keepalived", "solevip"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			p := newPair(t, program == "keepalived")
			for _, e := range []struct {
				event string
				does  func()
				then  string // has the address
			}{
				{"start", func() {}, "a"},
				{"the service of a dies", func() { p.remove("a/runs") }, "b"},
				{"and is back", func() { p.write("a/runs", "") }, "a"},
				{"a is drained by a file", func() { p.write("a/drain", "80\n") }, "b"},
				{"which is emptied", func() { p.write("a/drain", "") }, "a"},
				{"the cable of a is pulled", func() { p.ip("sw", "link", "set", "dev", "a", "down") }, "b"},
				{"and plugged in", func() { p.ip("sw", "link", "set", "dev", "a", "up") }, "a"},
				{"somebody removes the address", func() { p.ip("a", "address", "del", "192.0.2.100", "dev", "eth0") }, "a"},
				{"b hears no adverts", func() { p.run("ip", "netns", "exec", p.name+"b", "nft", firewall("input", "ip protocol 112 drop")) }, "a b"},
				{"and hears them again", func() { p.run("ip", "netns", "exec", p.name+"b", "nft", "delete table inet fw") }, "a"},
				{"the service dies on both", func() { p.remove("a/runs"); p.remove("b/runs") }, ""},
				{"and is back on both", func() { p.write("a/runs", ""); p.write("b/runs", "") }, "a"},
				{"a loses its own address", func() { p.ip("a", "address", "del", "192.0.2.1/24", "dev", "eth0") }, "b"},
				{"and gets another", func() { p.ip("a", "address", "add", "192.0.2.3/24", "dev", "eth0") }, "a"},
				{"a is stopped", func() { p.stop("a") }, "b"},
			} {
				e.does()
				if !p.settles(e.then) {
					t.Fatalf("%s: %s; want it on %s\n%s", e.event, p.holders(), e.then, p.logs())
				}
			}
		})
	}
}

// pair is two routers on a switch, each in a namespace.
type pair struct {
	t       *testing.T
	name    string // of the namespaces, but for what they stand for
	dir     string
	virtual string // the address that moves, if it isn't 192.0.2.100
	daemons map[string]*exec.Cmd
	log     map[string]*bytes.Buffer
}

// newPair runs one of the two programs on both routers, with oneOfAPair.
func newPair(t *testing.T, keepalived bool) *pair {
	t.Helper()
	p := cablePair(t)
	for i, node := range []string{"a", "b"} {
		p.write(node+"/runs", "")
		p.write(node+"/check", "#!/bin/sh\n[ \"$1/$2/$#\" = 'the service/a&b/2' ] && [ -e \"${0%/*}/runs\" ]\n")
		text := strings.NewReplacer("NODE", node, "HERE", filepath.Join(p.dir, node), "PRIORITY", fmt.Sprint(150-50*i), "EVERY", fmt.Sprint(1+i)).Replace(oneOfAPair)
		p.write(node+"/keepalived.conf", text)
	}
	if !keepalived {
		p.convert("a", "b")
	}
	p.start("a", keepalived)
	p.start("b", keepalived)
	return p
}

// cablePair makes the two routers, at 192.0.2.1 and 192.0.2.2, and starts nothing.
func cablePair(t *testing.T) *pair {
	t.Helper()
	dir, err := os.MkdirTemp("/root", ".solevip-test-") // programs below /tmp could be anybody's
	if err != nil {
		t.Fatal(err)
	}
	p := &pair{
		t: t, name: "svpair" + unique(), dir: dir,
		daemons: map[string]*exec.Cmd{}, log: map[string]*bytes.Buffer{"a": {}, "b": {}},
	}
	t.Cleanup(p.end)
	p.run("ip", "netns", "add", p.name+"sw")
	p.ip("sw", "link", "add", "br0", "type", "bridge")
	p.ip("sw", "link", "set", "br0", "up")
	for i, node := range []string{"a", "b"} {
		p.run("ip", "netns", "add", p.name+node)
		p.ip(node, "link", "add", "eth0", "type", "veth", "peer", "name", node, "netns", p.name+"sw")
		p.ip("sw", "link", "set", "dev", node, "master", "br0", "up")
		// A namespace inherits this from the machine, and it decides what goes with a node's own address.
		p.run("ip", "netns", "exec", p.name+node, "sysctl", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.eth0.promote_secondaries=0")
		p.ip(node, "address", "add", fmt.Sprintf("192.0.2.%d/24", i+1), "dev", "eth0")
		p.ip(node, "link", "set", "eth0", "up")
		p.ip(node, "link", "set", "lo", "up")
	}
	return p
}

// convert imports the files of some routers, and gives each of them the result.
func (p *pair) convert(nodes ...string) {
	p.t.Helper()
	var files []string
	for _, node := range nodes {
		files = append(files, filepath.Join(p.dir, node, "keepalived.conf"))
	}
	for _, node := range nodes {
		p.run(solevip, append([]string{"import", "-f", filepath.Join(p.dir, node, "solevip.yaml")}, files...)...)
	}
}

// verb is a command of solevip with a router's own paths.
func (p *pair) verb(name, node string) []string {
	at := func(name string) string { return filepath.Join(p.dir, node, name) }
	return []string{solevip, name, "-c", at("solevip.yaml"), "--node", node, "--state-dir", at("state"), "--run-dir", at("run")}
}

// start runs keepalived or solevip on a router.
func (p *pair) start(node string, keepalived bool) {
	p.t.Helper()
	at := func(name string) string { return filepath.Join(p.dir, node, name) }
	argv := []string{"keepalived", "-n", "-l", "-P", "-f", at("keepalived.conf"), "-p", at("k.pid"), "-r", at("v.pid")}
	if !keepalived {
		argv = p.verb("run", node)
	}
	cmd := exec.Command("ip", append([]string{"netns", "exec", p.name + node}, argv...)...)
	cmd.Stdout, cmd.Stderr = p.log[node], p.log[node]
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.daemons[node] = cmd
}

func (p *pair) run(program string, args ...string) {
	p.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, out)
	}
}

func (p *pair) ip(node string, args ...string) {
	p.t.Helper()
	p.run("ip", append([]string{"-n", p.name + node}, args...)...)
}

func (p *pair) write(name, text string) {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		p.t.Fatal(err)
	}
	mode := os.FileMode(0o644) // keepalived reads no file that could be run
	if strings.HasPrefix(text, "#!") {
		mode = 0o755
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) remove(name string) {
	p.t.Helper()
	if err := os.Remove(filepath.Join(p.dir, name)); err != nil {
		p.t.Fatal(err)
	}
}

// stop ends a daemon in order; ip has become the daemon.
func (p *pair) stop(node string) {
	if cmd := p.daemons[node]; cmd != nil {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // keepalived's status says nothing
		delete(p.daemons, node)
	}
}

func (p *pair) end() {
	for _, node := range []string{"a", "b"} {
		p.stop(node)
	}
	for _, node := range []string{"a", "b", "sw"} {
		exec.Command("ip", "netns", "del", p.name+node).Run()
	}
	os.RemoveAll(p.dir)
}

// holders names who has the address.
func (p *pair) holders() string {
	var out []string
	for _, node := range []string{"a", "b"} {
		if all, _ := exec.Command("ip", "-n", p.name+node, "-o", "address", "show").Output(); strings.Contains(string(all), " "+cmp.Or(p.virtual, "192.0.2.100")+"/") {
			out = append(out, node)
		}
	}
	return "the address is on [" + strings.Join(out, " ") + "]"
}

// settles waits until one node has the address, and keeps it for longer than an advert and a check take.
func (p *pair) settles(node string) bool {
	want := "the address is on [" + node + "]"
	const stays = 1200 * time.Millisecond
	since := time.Now()
	for end := since.Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if p.holders() != want {
			since = time.Now()
		} else if time.Since(since) > stays {
			return true
		}
	}
	return false
}

func (p *pair) logs() string {
	return "a says\n" + p.log["a"].String() + "\nb says\n" + p.log["b"].String()
}
