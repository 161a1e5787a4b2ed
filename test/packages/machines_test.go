package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/bmc"
)

// site is an administrator's machine, and nodes on its network. Each node has its own root file
// system, processes, host name and network. The scripts in testdata stand in for ssh, scp and
// systemctl.
type site struct {
	t       *testing.T
	dir     string // the administrator's working directory
	netns   string // the administrator's, with the switch
	scripts string
}

// patience is for anything that must happen; no time is measured here.
const patience = 3 * time.Minute

func newSite(t *testing.T) *site {
	scripts := t.TempDir()
	if err := os.CopyFS(scripts, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	s := &site{t, t.TempDir(), newNetns(t, "admin"), scripts}
	if found := s.run("command -v ssh; command -v scp"); found != scripts+"/ssh\n"+scripts+"/scp" {
		t.Fatalf("the real programs would run instead of the stand-ins:\n%s", found)
	}
	s.run(`ip link set lo up; ip link add br0 address 02:00:00:00:00:01 up type bridge; ip address add 10.0.0.1/24 dev br0`)
	return s
}

func newNetns(t *testing.T, part string) string {
	name := fmt.Sprintf("svreadme-%d-%s", os.Getpid(), part)
	if out, err := exec.Command("ip", "netns", "add", name).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", name).Run() })
	return name
}

// cleanRoot is what test/setup-root.sh made, or else this machine's own root.
func cleanRoot(t *testing.T) string {
	cache, _ := os.UserCacheDir()
	root := filepath.Join(cache, "solevip", "root")
	if _, err := os.Stat(root); err != nil {
		t.Log("test/setup-root.sh has made no clean system; using a copy of this one")
		return "/"
	}
	return root
}

// boot starts a node. If it has a BMC, that kills all its processes to switch it off.
func (s *site) boot(node, address, bmcAddress string) {
	t := s.t
	first := exec.Command(filepath.Join(s.scripts, "boot"), node, cleanRoot(t), t.TempDir())
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWNET}
	first.Stderr = os.Stderr
	power, err := first.StdinPipe() // the node ends with it, even if this process is killed
	if err == nil {
		err = first.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := s.try("ssh root@" + node + " tail -n 40 /run/solevip.log")
			t.Logf("log of %s:\n%s", node, log)
		}
		power.Close()
		_ = first.Wait() // it may have been fenced
	})
	s.eventually(fmt.Sprintf("test -e /proc/%d/root/run/booted-%s", first.Process.Pid, node))
	s.run(fmt.Sprintf("echo %d >%s.pid", first.Process.Pid, node))
	s.plug(node, fmt.Sprint(first.Process.Pid), fmt.Sprint("nsenter -n -t ", first.Process.Pid), address)
	if bmcAddress == "" {
		return
	}
	netns := newNetns(t, node+"-bmc")
	s.plug(node+"-bmc", netns, "ip netns exec "+netns, bmcAddress)
	b, err := bmc.Start(t.Context(), bmc.Options{
		Dir: t.TempDir(), Name: node, Addr: bmcAddress + ":623", NetNS: netns, Password: "secret-" + node,
		PowerProgram: []string{filepath.Join(s.scripts, "power"), s.dir},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
}

// plug connects a network namespace to a port of the switch. The command enter runs others in it.
func (s *site) plug(port, netns, enter, address string) {
	s.run(fmt.Sprintf(`ip link add %s master br0 up type veth peer name eth0 netns %s
		%s sh -ec 'ip link set lo up; ip link set eth0 up; ip address add %s/24 dev eth0; ip route add default dev eth0'`,
		port, netns, enter, address))
}

// try runs shell commands as the administrator, until one fails.
func (s *site) try(commands string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c := exec.CommandContext(ctx, "ip", "netns", "exec", s.netns, "sh", "-ec", commands)
	c.Dir, c.Env, c.WaitDelay = s.dir, []string{"PATH=" + s.scripts + ":" + os.Getenv("PATH")}, 10*time.Second
	out, err := c.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (s *site) run(commands string) string {
	s.t.Helper()
	out, err := s.try(commands)
	if err != nil {
		s.t.Fatalf("%s\n%v:\n%s", commands, err, out)
	}
	return out
}

// eventually repeats a command until it succeeds.
func (s *site) eventually(command string) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		out, err := s.try(command)
		if err == nil {
			s.t.Logf("$ %s\n%s", command, out)
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s\n%v:\n%s", command, err, out)
		}
	}
}
