package sim

import (
	"maps"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// In these stories a cluster of a release before the previous one is stopped, and upgraded.

var outdatedStories = []story{
	{"an outdated ledger waits for its last node", under(fenced, unattended, withoutCopies), awaitsLastNode},
	{"an outdated ledger waits for its last node, under lease", under(leased, unattended), awaitsLastNode},
	{"an outdated ledger has a database", under(fenced, withDatabases, unattended, withoutCopies), awaitsLastNode},
}

func TestOutdatedLedgerStories(t *testing.T) { playAll(t, outdatedStories, max(2, *seeds/4)) }

var outdatedMistakes = []mistake{
	{name: "a node takes a group in an outdated ledger", in: outdatedStories[0].in, play: awaitsLastNode,
		edits: []edit{{
			"arbiter/outdated.go", "return r.Version < OldestVersion", "return !planted && r.Version < OldestVersion",
		}}},
}

// awaitsLastNode stops every daemon, and gives the ledger an older version. Nothing may be taken or
// fenced until the last daemon has started again.
func awaitsLastNode(w *World) {
	w.begun()
	for _, n := range w.nodes {
		n.stop()
	}
	w.runTo(w.now + 20*time.Second)
	r := &w.ledger.record
	r.Version, r.Nodes = 1+int(w.plan.Seed%(arbiter.OldestVersion-1)), maps.Clone(r.Nodes)
	for name, n := range r.Nodes {
		n.Knows = r.Version
		r.Nodes[name] = n
	}
	r.Index++
	before, last := r.Groups["g1"].Epoch, oneOf(w, w.nodes...)
	for _, n := range w.nodes {
		if n != last {
			w.after(w.upTo(5*time.Second), n.start)
		}
	}
	if w.runTo(w.now + time.Minute); r.Groups["g1"].Epoch != before {
		w.fail("upgrade", "g1 was taken before %s had started", last.name)
	}
	last.start()
	w.runTo(w.now + time.Minute)
	if why := w.audit.unwell(); why != "" && w.Found == "" {
		w.fail("liveness", "%s", why)
	}
	if w.audit.Shots > 0 {
		w.fail("G3", "a machine was powered off, and all were well")
	}
}
