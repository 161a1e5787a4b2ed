package netns_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// A router whose scripts and FIFO are told by keepalived, and then, with the file that import makes of its
// configuration, by solevip.
const tellsEverybody = `
global_defs {
  router_id lb1
  script_user root
  vrrp_version 3
  vrrp_notify_fifo DIR/fifo
}
vrrp_sync_group PAIR {
  group {
    FRONT
    BACK
  }
  notify "DIR/script group any"
  notify_stop "DIR/script group stop"
}
vrrp_instance FRONT {
  interface eth0
  virtual_router_id 51
  priority 150
  advert_int 0.1
  virtual_ipaddress {
    192.0.2.10/24
  }
  notify_master "DIR/script front master"
  notify_backup "DIR/script front backup"
  notify "DIR/script front any"
}
vrrp_instance BACK {
  interface eth0
  virtual_router_id 52
  priority 150
  advert_int 0.1
  virtual_ipaddress {
    192.0.2.11/24
  }
}
vrrp_instance ALONE {
  interface eth0
  virtual_router_id 53
  priority 140
  advert_int 0.1
  virtual_ipaddress {
    192.0.2.12/24
  }
  notify "DIR/script alone any"
}
`

func TestKeepalivedsScriptsAndReadersAreToldTheSame(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, program := range []string{lab.Solevip, lab.Keepalived} {
		need.Available(t, lab.Available(program))
	}
	must := func(out []byte, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	dir, err := os.MkdirTemp("/root", ".solevip-test-")
	must(nil, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	at := func(name string) string { return filepath.Join(dir, name) }
	must(nil, os.WriteFile(at("keepalived.conf"), []byte(strings.ReplaceAll(tellsEverybody, "DIR", dir)), 0o600))
	must(nil, os.WriteFile(at("script"), []byte("#!/bin/sh\necho \"$*\" >>\"${0%/*}/said\"\n"), 0o755))
	must(exec.Command(solevip, "import", at("keepalived.conf"), "-f", at("solevip.yaml")).CombinedOutput())

	ns := "svtell" + unique()
	must(exec.Command("ip", "netns", "add", ns).CombinedOutput())
	t.Cleanup(func() { exec.Command("ip", "netns", "del", ns).Run() })
	for _, args := range [][]string{
		{"link", "add", "eth0", "type", "veth", "peer", "name", "eth1"}, {"address", "add", "192.0.2.1/24", "dev", "eth0"},
		{"link", "set", "eth0", "up"}, {"link", "set", "eth1", "up"}, {"link", "set", "lo", "up"},
	} {
		must(exec.Command("ip", append([]string{"-n", ns}, args...)...).CombinedOutput())
	}
	said := map[string]map[string][]string{}
	for name, argv := range map[string][]string{
		"keepalived": {"keepalived", "-n", "-l", "-P", "-f", at("keepalived.conf"), "-p", at("k.pid"), "-r", at("v.pid")},
		"solevip":    {solevip, "run", "-c", at("solevip.yaml"), "--node", "lb1", "--state-dir", at("state"), "--run-dir", at("run")},
	} {
		os.Remove(at("said"))
		os.Remove(at("fifo"))
		must(exec.Command("mkfifo", "-m", "0600", at("fifo")).CombinedOutput())
		reader, err := os.OpenFile(at("fifo"), os.O_RDWR|syscall.O_NONBLOCK, 0)
		must(nil, err)
		var log bytes.Buffer
		cmd := exec.Command("ip", append([]string{"netns", "exec", ns}, argv...)...)
		cmd.Stdout, cmd.Stderr = &log, &log
		must(nil, cmd.Start())
		lines := readLines(reader)
		held := awaitText(at("said"), "alone any INSTANCE ALONE MASTER 140") && awaitText(at("said"), "group any GROUP PAIR MASTER 0") &&
			awaitText(at("said"), "front any INSTANCE FRONT MASTER 150")
		must(nil, cmd.Process.Signal(syscall.SIGTERM)) // ip has become the daemon
		_ = cmd.Wait()                                 // keepalived's status says nothing
		done := awaitText(at("said"), "group stop") && awaitText(at("said"), "group any GROUP PAIR STOP 0") && awaitText(at("said"), "alone any INSTANCE ALONE STOP 140")
		time.Sleep(100 * time.Millisecond) // the last scripts of keepalived outlive it
		reader.Close()
		script, _ := os.ReadFile(at("said"))
		if !held || !done {
			t.Fatalf("%s: the scripts were told\n%s\nand it says\n%s", name, script, log.String())
		}
		said[name] = bySubject("fifo", <-lines)
		for k, v := range bySubject("script", string(script)) {
			said[name][k] = v
		}
	}
	if diff := cmp.Diff(said["keepalived"], said["solevip"]); diff != "" {
		t.Errorf("what is told (-keepalived +solevip):\n%s", diff)
	}
}

// readLines reads until the file is closed.
func readLines(f *os.File) <-chan string {
	out := make(chan string, 1)
	go func() {
		var all bytes.Buffer
		_, _ = all.ReadFrom(f) // it ends when the test closes the file
		out <- all.String()
	}()
	return out
}

func awaitText(file, text string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if b, _ := os.ReadFile(file); strings.Contains(string(b), text) {
			return true
		}
	}
	return false
}

var state = regexp.MustCompile(`\b(MASTER|BACKUP|FAULT|STOP)\b`)

// bySubject sorts lines by what they are about: of that they are in order, and of others keepalived keeps none.
func bySubject(kind, lines string) map[string][]string {
	out := map[string][]string{}
	for line := range strings.Lines(lines) {
		line = strings.TrimSpace(line)
		subject := kind + " " + state.ReplaceAllString(line, "...")
		if kind == "script" && !state.MatchString(line) {
			subject = kind + " " + line
		}
		out[subject] = append(out[subject], line)
	}
	return out
}
