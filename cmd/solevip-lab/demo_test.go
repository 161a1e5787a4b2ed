package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/demo"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

const noPrograms = "PATH=/nonexistent"

var binDir string

func TestMain(m *testing.M) {
	var err error
	if binDir, err = os.MkdirTemp("", "solevip-bin"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binDir)
	m.Run()
}

var build = sync.OnceValue(func() error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", binDir+"/", ".", "../solevip", "../solevip/internal/solevip-simnet")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build: %w\n%s", err, out)
	}
	return os.Chmod(binDir, 0o755)
})

// labCommand runs the built program. Its time limit guards against a hang.
func labCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	if err := build(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(binDir, "solevip-lab"), args...)
	cmd.Dir, cmd.Env = "/", os.Environ()
	return cmd
}

// withNamespaces is a command that gets namespaces: as an ordinary user if that works.
func withNamespaces(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	var refusal []byte
	for _, user := range []*syscall.Credential{{Uid: 54321, Gid: 54321}, nil} {
		trial, cmd := labCommand(t, "try-namespaces"), labCommand(t, args...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		trial.SysProcAttr = cmd.SysProcAttr
		var err error
		if refusal, err = trial.CombinedOutput(); err == nil {
			return cmd
		}
	}
	need.Missing(t, "%s", strings.TrimPrefix(strings.TrimSpace(string(refusal)), errorPrefix))
	return nil
}

// expect runs a demo, which itself fails on two holders, a fenced daemon that runs, or a lost row.
func expect(t *testing.T, cmd *exec.Cmd, patterns ...string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("the output doesn't match %q", pattern)
		}
	}
}

func TestFencedFailoverOnRealPackets(t *testing.T) {
	t.Parallel()
	cmd := withNamespaces(t, "demo", "--faults", "freeze")
	cmd.Env = append(cmd.Env, noPrograms)
	expect(t, cmd, `^Real daemons and real packets`, `fenced db\d by webhook`, `SIGSTOP\) +[\d,]+ ms +0 ms\n`, `keepalived is left out`)
}

func TestFencedFailoverOnASimulatedNetwork(t *testing.T) {
	t.Parallel()
	cmd := labCommand(t, "demo", "--network", "simulated", "--faults", "freeze", "--trace")
	cmd.Env = append(cmd.Env, noPrograms)
	expect(t, cmd, `^.*SIMULATED`, `power off db\d, by its webhook`, `fenced db\d by webhook`, `SIGSTOP\) +[\d,]+ ms +0 ms\n`)
}

// The simulated network must not be what prevents a second holder.
func TestSimulatedNetworkShowsSplitBrain(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	expect(t, labCommand(t, "demo", "--network", "simulated", "--faults", "firewall", "--protection", "vrrp", "--advert", "200ms"), `TWO HOLDERS`)
}

// The second fault meets a node that has just rebooted.
func TestDemoPlaysOneFaultAfterAnother(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	expect(t, withNamespaces(t, "demo", "--faults", "power,freeze"), `fenced db1 by`, `fenced db2 by`)
}

func TestDatabaseDemo(t *testing.T) {
	tier.Lab(t)
	need.Available(t, demo.MariaDBAvailable())
	expect(t, withNamespaces(t, "demo-db"), `fenced db1 by`, `on the new primary +\d{4,}\n`, `lost +0\n`)
}

func TestWholeDemo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	need.Programs(t, "ipmi_sim", "keepalived")
	expect(t, withNamespaces(t, "demo"), `fenced db\d by IPMI`, `No fence was needed`, `The VIP stayed`, `keepalived, advert`, `TWO HOLDERS`)
}

func TestWholeDemoOnASimulatedNetwork(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	expect(t, labCommand(t, "demo", "--network", "simulated"), `fenced db\d by webhook`, `No fence was needed`, `The VIP stayed`)
}

// An interrupted demo takes everything with it.
func TestDemoInterrupted(t *testing.T) {
	tier.Lab(t)
	need.NetNamespaces(t)
	for _, network := range []string{"namespaces", "simulated"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			cmd, mark := labCommand(t, "demo", "--network", network), "DEMO_TEST="+rand.Text()
			cmd.Env = append(cmd.Env, mark)
			startUntil(t, cmd, "2. Machine powered off")
			config := regexp.MustCompile(`(\S+)/solevip.yaml`).FindStringSubmatch(commandLinesWith(mark))
			if config == nil {
				t.Fatal("no daemon runs")
			}
			if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
				t.Errorf("exit: %v", err)
			}
			if left := commandLinesWith(mark); left != "" {
				t.Errorf("processes are left:\n%s", left)
			}
			for _, pattern := range []string{config[1], "/run/netns/solevip-demo-*", lab.DefaultRoot + "/demo"} {
				if left, _ := filepath.Glob(pattern); len(left) > 0 {
					t.Errorf("files are left: %v", left)
				}
			}
		})
	}
}

// startUntil starts a command, and returns when it has printed a line.
func startUntil(t *testing.T, cmd *exec.Cmd, line string) {
	t.Helper()
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == line {
			return
		}
	}
	t.Fatalf("the demo ended before %q: %v", line, cmd.Wait())
}

// commandLinesWith lists the processes that have inherited a variable.
func commandLinesWith(variable string) (lines string) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if env, _ := os.ReadFile(dir + "/environ"); bytes.Contains(env, []byte(variable)) {
			line, _ := os.ReadFile(dir + "/cmdline")
			lines += strings.ReplaceAll(string(line), "\x00", " ") + "\n"
		}
	}
	return lines
}

func TestALabWithThreeMembers(t *testing.T) {
	tier.Lab(t)
	need.Available(t, lab.Available(lab.Solevip))
	name := "three-" + strings.ToLower(rand.Text()[:8])
	verb := func(args ...string) *exec.Cmd { return labCommand(t, append([]string{"--name", name}, args...)...) }
	defer func() { expect(t, verb("down")) }()
	expect(t, verb("up", "--members", "3", "--ttl", "10s"), `db\d answers for`)
	expect(t, verb("status"), `(?m)^db3  power on`, `db3 +member`)
	if out, err := verb("power-off", "arb").CombinedOutput(); err == nil {
		t.Errorf("there is an arbiter: %s", out)
	}
}
