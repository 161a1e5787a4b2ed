package netns_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/aged"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

func (c *cluster) pki() string { return filepath.Join(filepath.Dir(c.ConfigFile()), "pki") }

// refusesReload checks that a reload is refused with a text.
func (c *cluster) refusesReload(node, text string) {
	c.t.Helper()
	if err := c.reload(node); err == nil || !strings.Contains(err.Error(), text) {
		c.t.Fatalf("the reload of %s ends with %v, want %q", node, err, text)
	}
}

// recovers waits until the pair can fail over again, and checks that nothing has moved.
func (p *couple) recovers() {
	p.t.Helper()
	for _, node := range []string{p.first, p.successor} {
		p.says(node, func(s api.Status) bool { return lab.GroupOf(s).Verdict.State == api.StateReady })
	}
	p.stays(time.Since(p.from)/p.TTL + 2)
}

// serveEtcd runs an etcd on the machine of the lab's own, and returns its URL.
func (c *cluster) serveEtcd(dir, port, peerPort string) string {
	url, peer := strings.Replace(lab.EtcdURL, "2379", port, 1), "http://localhost:"+peerPort
	cmd := exec.Command("ip", "netns", "exec", c.Namespace("arb"), "etcd", "--data-dir", dir,
		"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer)
	c.must(cmd.Start())
	c.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return url
}

// etcd comes back at another port. The holder takes that endpoint in failsafe mode, and no other.
func TestAHolderInFailsafeModeFollowsEtcd(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := newCouple(t, ownEtcd, longTTL)
	p.must(p.KillLedger())
	moved, empty := p.serveEtcd(p.EtcdDir(), "2479", "2480"), p.serveEtcd(t.TempDir(), "2579", "2580")
	p.reportsFailsafe(true, p.first)

	p.edit(lab.EtcdURL, empty)
	p.until("the empty etcd is refused", func() bool {
		err := p.reload(p.first)
		return err == nil || strings.Contains(err.Error(), "etcd has no ledger")
	})
	p.reportsFailsafe(true, p.first)
	p.edit(empty, moved)
	p.must(p.reload(p.successor))
	p.says(p.successor, func(s api.Status) bool { return s.Quorum })
	p.must(p.reload(p.first))
	p.recovers()
}

// The shared arbiters get a new CA without the steps of the manual.
func TestAHolderInFailsafeModeTakesANewAuthority(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := newCouple(t, remoteArbiters, longTTL)
	p.must(os.Rename(p.pki(), p.pki()+".old"))
	commands := []string{"init --cluster arbiters"}
	for _, n := range p.Machines() {
		if commands = append(commands, "issue "+n.Name); n.Member {
			commands[len(commands)-1] += " --cluster lab"
		}
	}
	for _, args := range commands {
		p.must(exec.Command(solevip, strings.Fields("cert "+args+" --dir "+p.pki())...).Run())
	}
	p.refusesReload(p.first, "don't reach the shared arbiters")
	p.refusesReload(p.successor, "don't reach the shared arbiters")

	p.must(p.KillLedger())
	p.must(p.StartLedger())
	p.reportsFailsafe(true, p.first)
	p.refusesReload(p.successor, "reload it first")
	p.until("the holder reloads", func() bool { return p.reload(p.first) == nil })
	p.must(p.reload(p.successor))
	p.recovers()
}

// Every certificate has expired, the CA's too. Then all but the holder restart.
func TestExpiredCertificatesStopNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, ledger := range map[string]func(*lab.Options){"raft": func(*lab.Options) {}, "arbiters": remoteArbiters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newCouple(t, ledger, longTTL)
			own, _ := filepath.Glob(p.pki() + "/*.crt")
			guests, _ := filepath.Glob(p.pki() + "/*/*.crt")
			for _, path := range append(own, guests...) {
				p.must(aged.Certificate(p.pki(), strings.TrimPrefix(path, p.pki()), time.Now().Add(-time.Hour)))
			}
			p.must(p.reload(p.first))
			p.must(p.KillLedger())
			p.stays(2)
			p.must(p.StartLedger())
			p.whole()
			p.stopDaemon(p.successor)
			p.must(p.Start(p.successor))
			p.recovers()
			for _, c := range p.status(p.first).Certificates {
				if c.Warning != "" {
					t.Errorf("%s: %s", c.Section, c.Warning)
				}
			}
		})
	}
}

// A node that the others no longer list loses its open connections, and gets no new one.
func TestARemovedNodeIsRefused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newClusterOff(t, longTTL, func(o *lab.Options) { o.Third, o.Protection = true, "lease" })
	c.must(c.Up())
	c.whole()
	text, err := os.ReadFile(c.ConfigFile())
	c.must(err)
	c.edit(regexp.MustCompile(`    db3: \{address.*\n`).FindString(string(text)), "")
	c.edit(", db3: 50", "")
	for _, node := range []string{"arb", "db2", "db1"} {
		c.until(node+" reloads", func() bool { return c.reload(node) == nil })
	}
	c.says("db1", func(s api.Status) bool { return s.Quorum })
	c.says("db3", func(s api.Status) bool {
		return !s.Quorum && strings.Contains(fmt.Sprint(s.Problems), `lists no other node "db3"`)
	})
}
