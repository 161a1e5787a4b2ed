// Package fleet puts three arbiters under the load of many clusters, on this machine's loopback
// interface. The arbiters are the real program. The nodes are its real client, driven as a daemon
// drives it; they bring no address up.
package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/test/kit/ports"
)

const arbitersFile = `cluster:
  name: arbiters
  port: %d
  tls: {ca: "%[2]s/ca.crt", cert: "%[2]s/{node}.crt", key: "%[2]s/{node}.key"}
  nodes:
    arb1: {address: 127.0.0.1, role: arbiter}
    arb2: {address: 127.0.0.2, role: arbiter}
    arb3: {address: 127.0.0.3, role: arbiter}
ledger:
  ttl: 3s
`

// arbiters are three daemons, with their files and logs in a directory.
type arbiters struct {
	dir       string
	memory    string // a directory for the nodes' files, which are not on the arbiters' disk
	addresses []string
	daemons   []*exec.Cmd
}

func (a *arbiters) pki() string { return filepath.Join(cmp.Or(a.memory, a.dir), "pki") }

func (a *arbiters) start(binary string) error {
	port, err := ports.Reserve()
	if err != nil {
		return err
	}
	a.memory, _ = os.MkdirTemp("/dev/shm", "solevip-load-") // if that fails, they share the disk
	file := filepath.Join(a.dir, "arbiters.yaml")
	_, err = cert.Init(a.pki(), "arbiters")
	if err := errors.Join(err, os.WriteFile(file, fmt.Appendf(nil, arbitersFile, port, a.pki()), 0o600)); err != nil {
		return err
	}
	for i := 1; i <= 3; i++ {
		a.addresses = append(a.addresses, fmt.Sprintf("127.0.0.%d:%d", i, port))
		if err := a.startOne(binary, file, fmt.Sprint("arb", i)); err != nil {
			return err
		}
	}
	return nil
}

func (a *arbiters) startOne(binary, file, name string) error {
	if _, err := cert.Issue(a.pki(), name); err != nil {
		return err
	}
	own := filepath.Join(a.dir, name)
	log, err := os.Create(own + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	// The nodes stand for thousands of machines. Arbiters with real-time priority would starve them,
	// and the generator's limit would be measured instead of theirs.
	args := []string{"nice", "-n", "5", binary, "run", "-c", file, "--node", name, "--state-dir", own, "--run-dir", own + ".run"}
	if os.Geteuid() == 0 {
		args = append([]string{"setpriv", "--bounding-set=-sys_nice", "--inh-caps=-sys_nice"}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return err
	}
	a.daemons = append(a.daemons, cmd)
	return nil
}

func (a *arbiters) stop() {
	for _, d := range a.daemons {
		_ = d.Process.Signal(syscall.SIGKILL) // it may have ended
		_ = d.Wait()
	}
}

// starve lets the arbiters run for a percentage of each 20 ms, until ctx ends.
func (a *arbiters) starve(ctx context.Context, percent int) {
	const period = 20 * time.Millisecond
	all := func(s syscall.Signal) {
		for _, d := range a.daemons {
			_ = d.Process.Signal(s) // one that has ended shows in the figures
		}
	}
	for ctx.Err() == nil {
		begun := time.Now()
		all(syscall.SIGCONT)
		time.Sleep(period * time.Duration(percent) / 100)
		all(syscall.SIGSTOP)
		time.Sleep(min(time.Since(begun)*time.Duration(100-percent)/time.Duration(percent), 3*period))
	}
	all(syscall.SIGCONT)
}

// lastWords is the end of one's log.
func (a *arbiters) lastWords() string {
	log, _ := os.ReadFile(filepath.Join(a.dir, "arb1.log"))
	return string(log[max(0, len(log)-1000):])
}

// usage is the processor time that each has used, and the resident bytes of the largest.
func (a *arbiters) usage() (used [3]time.Duration, memory int64) {
	const tick = 10 * time.Millisecond // USER_HZ
	for i, d := range a.daemons {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.Process.Pid))
		_, fields, _ := strings.Cut(string(text), ") ")
		var user, system, pages int64
		if f := strings.Fields(fields); len(f) > 21 {
			fmt.Sscan(f[11]+" "+f[12]+" "+f[21], &user, &system, &pages)
		}
		used[i], memory = time.Duration(user+system)*tick, max(memory, pages*int64(os.Getpagesize()))
	}
	return used, memory
}
