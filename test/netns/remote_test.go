package netns_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// remotely is a pair whose ledger three arbiters keep that are a cluster of their own.
type remotely struct{ *cluster }

// ask runs a command on a machine, and types what it asks for.
func (c remotely) ask(node, input string, args ...string) string {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	out, err := c.Ask(ctx, node, input+"\n", args...)
	c.must(err)
	return out
}

// back switches a fenced machine on. It holds nothing until it is unfenced.
func (c remotely) back(node string) {
	c.t.Helper()
	peer := lab.Other(node)
	c.must(c.PowerOn(node))
	c.says(peer, func(s api.Status) bool {
		return slices.ContainsFunc(s.Nodes, func(m api.Machine) bool { return m.Name == node && m.Barred })
	})
	c.ask(peer, "", "fence", "unfence", node)
	c.whole()
}

// TestLedgerOnRemoteArbiters runs a pair whose ledger the arbiters of another cluster keep. Planned moves,
// crashes and operators' orders go as with a ledger of its own. A holder that is cut off stops.
func TestLedgerOnRemoteArbiters(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := remotely{newCluster(t, func(o *lab.Options) { o.Remote, o.Rejoin = true, "manual" })}
	before := c.epoch(c.holder())
	c.tookOver(c.play(lab.SwitchedOver, 0), before, "released")
	r := c.play(lab.Crash, 0)
	c.tookOver(r, before+1, "power-off-verified")
	c.back(r.Holder)
	c.arbiterAndHolderKilled()
	c.heldBackByMaintenance()
	c.cutOffFromTheArbiters()
	c.shotByAnOperator()
	c.confirmedByAnOperator()
}

// The arbiter that leads dies together with the holder's daemon: the election costs the take-over nothing
// but time.
func (c remotely) arbiterAndHolderKilled() {
	c.t.Helper()
	holder := c.holder()
	s := c.status(holder)
	before := lab.GroupOf(s).Epoch
	c.must(c.Kill(s.Leader))
	r := c.play(lab.Killed, 0)
	c.goneByDeadline(r.Report, holder)
	c.tookOver(r, before, "power-off-verified")
	if now := c.status(r.Successor).Leader; now == s.Leader || now == "" {
		c.t.Errorf("%q leads the arbiters; %s was killed", now, s.Leader)
	}
	c.must(c.Start(s.Leader))
	c.back(holder)
}

// A machine that dies during a maintenance is not shot, and nothing is claimed, until the maintenance is over.
func (c remotely) heldBackByMaintenance() {
	c.t.Helper()
	holder := c.holder()
	successor, before := lab.Other(holder), c.epoch(holder)
	c.ask(successor, "", "maintenance", "on", "--for", "1m", "--reason", "new switches")
	from := time.Now()
	c.must(c.PowerOff(holder))
	c.silent()
	r := c.watch(from, c.TTL+c.TTL/2)
	if s := c.status(successor); lastAnswer(r, successor).After(from) || lab.GroupOf(s).Epoch != before ||
		s.Maintenance == nil {
		c.t.Errorf("during a maintenance: epoch %d (before: %d), %+v, holders %+v", lab.GroupOf(s).Epoch, before, s.Maintenance, r.Holders)
	}
	c.ask(successor, "", "maintenance", "off")
	c.answers(successor)
	c.tookOver(lab.Result{Holder: holder}, before, "power-off-verified")
	c.back(holder)
}

// The holder reaches its clients and the BMCs, but no arbiter, and no peer that could promise.
func (c remotely) cutOffFromTheArbiters() {
	c.t.Helper()
	holder := c.holder()
	before := c.epoch(holder)
	c.must(c.Cut(c.FromPeers(holder)...))
	from := time.Now()
	c.answers(lab.Other(holder))
	r := c.watch(from, 0)
	note("holder cut off from remote arbiters and peer", c.TTL, r)
	c.goneByDeadline(r, holder)
	c.tookOver(lab.Result{Holder: holder}, before, "power-off-verified")
	c.must(c.Heal())
	c.back(holder)
}

// A holder that is well is shot when an operator insists.
func (c remotely) shotByAnOperator() {
	c.t.Helper()
	holder := c.holder()
	successor, before := lab.Other(holder), c.epoch(holder)
	if out := c.ask(successor, "", "fence", "test", holder); !strings.Contains(out, "ipmi") {
		c.t.Errorf("fence test says:\n%s", out)
	}
	ctx, cancel := c.within()
	defer cancel()
	if _, err := c.Ask(ctx, successor, holder+"\n", "fence", "off", holder, "--reason", "it smokes"); err == nil {
		c.t.Error("a holder that is well was shot without --force")
	}
	from := time.Now()
	if out := c.ask(successor, holder, "fence", "off", holder, "--reason", "it smokes", "--force"); !strings.Contains(out, holder+" is off, by ipmi") {
		c.t.Errorf("fence off says:\n%s", out)
	}
	c.answers(successor)
	note("holder shot by an operator, remote ledger", c.TTL, c.watch(from, 0))
	c.says(successor, func(s api.Status) bool {
		g := lab.GroupOf(s)
		return g.Held && g.Holder == successor && g.Epoch > before
	})
	c.back(holder)
}

// The machine and its BMC die together: it is an operator's word that counts.
func (c remotely) confirmedByAnOperator() {
	c.t.Helper()
	holder := c.holder()
	successor, before := lab.Other(holder), c.epoch(holder)
	c.must(c.Cut(c.FromAll(lab.BMCPort(holder))...))
	from := time.Now()
	c.must(c.PowerOff(holder))
	c.says(successor, func(s api.Status) bool { return tried(s, holder) && lab.GroupOf(s).Suspect == holder })
	if r := c.watch(from, 0); lastAnswer(r, successor).After(from) {
		c.t.Errorf("claimed though nothing is known of %s: %+v", holder, r.Holders)
	}
	out, err := confirm(c.cluster, successor, holder)
	c.must(err)
	c.t.Log(strings.TrimSpace(out))
	c.answers(successor)
	c.tookOver(lab.Result{Holder: holder}, before, "operator-attested")
}
