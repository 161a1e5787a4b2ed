package netns_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

var heldWithoutLedger = regexp.MustCompile(`up on \w+; no failover is possible: \w+ has no quorum, and keeps serving in failsafe mode`)

func ownEtcd(o *lab.Options)        { o.OwnEtcd = true }
func remoteArbiters(o *lab.Options) { o.Remote = true }
func noFailsafe(o *lab.Options)     { o.NoFailsafe = true }

// couple is two members with at least the default ttl, a hook that logs its calls, and a check.
type couple struct {
	*cluster
	files string
	// The rest is what [couple.settle] found.
	first, successor string
	before           uint64
	hooks            string
	from             time.Time
}

// onOutsideLedgers runs a test with etcd and with remote arbiters.
func onOutsideLedgers(t *testing.T, test func(*couple), change ...func(*lab.Options)) {
	t.Parallel()
	for name, ledger := range map[string]func(*lab.Options){"etcd": ownEtcd, "arbiters": remoteArbiters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newCouple(t, append(slices.Clip(change), ledger)...))
		})
	}
}

func newCouple(t *testing.T, change ...func(*lab.Options)) *couple {
	t.Helper()
	p := &couple{files: t.TempDir()}
	p.cluster = newClusterOff(t, append(change, func(o *lab.Options) {
		if err := lab.EtcdAvailable(); o.OwnEtcd && err != nil {
			need.Available(t, err)
		}
		o.TTL, o.Hook = max(o.TTL, 3*time.Second), p.file("hook")
		o.Group = []string{fmt.Sprintf("checks: [{name: server, script: {path: %s}}]", p.file("check"))}
	})...)
	p.must(os.WriteFile(p.file("hook"), []byte("#!/bin/sh\necho $SOLEVIP_NODE $1 >>$0.log\n"), 0o700))
	p.must(os.WriteFile(p.file("check"), []byte(nginx), 0o700))
	p.must(p.Up())
	p.settle()
	return p
}

func (p *couple) file(name string) string { return filepath.Join(p.files, name) }

// settle waits until the cluster is whole, and notes how it stands.
func (p *couple) settle() {
	p.t.Helper()
	p.whole()
	p.watch(time.Now(), p.TTL/2) // a further beat records the heirs
	p.first = p.holder()
	p.successor, p.before = lab.Other(p.first), p.epoch(p.first)
	p.hooks, p.from = p.hookCalls(), time.Now()
}

func (p *couple) hookCalls() string {
	p.t.Helper()
	calls, err := os.ReadFile(p.file("hook.log"))
	p.must(err)
	return string(calls)
}

// stays watches until so many ttls after [couple.settle], and checks that nothing has happened since.
func (p *couple) stays(ttls time.Duration) {
	p.t.Helper()
	p.nothingMoved(p.watch(p.from, time.Until(p.from.Add(ttls*p.TTL))), p.first, p.before)
	p.nobodyShot()
	if calls := strings.TrimPrefix(p.hookCalls(), p.hooks); calls != "" {
		p.t.Errorf("hooks ran:\n%s", calls)
	}
	if p.t.Failed() {
		p.t.FailNow()
	}
}

func (c *cluster) nobodyShot() {
	c.t.Helper()
	for _, node := range []string{"db1", "db2"} {
		if b, err := c.BMC(node); err != nil || c.shots(b) > 0 {
			c.t.Fatalf("%s was shot, or: %v", node, err)
		}
	}
}

// stopsByDeadline checks that the holder stops within a ttl from now, and that nobody follows it.
func (p *couple) stopsByDeadline() {
	p.t.Helper()
	from := time.Now()
	p.silent()
	r := p.watch(from, p.TTL/2)
	p.goneByDeadline(r, p.first)
	if lastAnswer(r, p.successor).After(from) {
		p.t.Errorf("%s took the address without the ledger", p.successor)
	}
}

var failsafeMetric = regexp.MustCompile(`(?m)^solevip_group_failsafe\{.*\} (\d)$`)

// reportsFailsafe waits until the status and the metric of each node say that the group is held
// without the ledger, or that it is not.
func (p *couple) reportsFailsafe(want bool, nodes ...string) {
	p.t.Helper()
	for _, node := range nodes {
		p.says(node, func(api.Status) bool {
			text, _ := p.Ask(p.t.Context(), node, "", "status") // its exit code says how the cluster is
			return text != "" && heldWithoutLedger.MatchString(text) == want
		})
		p.until(fmt.Sprintf("the metric of %s says %v", node, want), func() bool {
			found := failsafeMetric.FindSubmatch(p.scrape(node))
			return found != nil && (string(found[1]) == "1") == want
		})
	}
}

func (c *cluster) scrape(node string) []byte {
	c.t.Helper()
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, node, address) }
	client := http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := client.Get("http://127.0.0.1:9420/metrics")
	c.must(err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	c.must(err)
	return text
}
