package ledgers

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/planted"
	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/kit/tier"
)

// mistake is one that the program once had, or that somebody could make, and where it shows.
type mistake struct {
	name   string
	in     kind
	fault  fault // of the storms; nil: only their final crash
	breaks rule
	edits  [][3]string // file, before, after; see [planted.Edit]
}

var mistakes = []mistake{
	{"Raft's own transfer of leadership is tried again", embedded, (*world).storageStalls, renewalLate, [][3]string{
		{"raftnode/internal/engine/handover.go", "	h := handOver{", `	if planted {
			return await(r.LeadershipTransferToServer(to, raft.ServerAddress(to)), 2*e.cfg.Heartbeat, ctx.Done())
		}
		h := handOver{`},
		{"raftnode/internal/steering/steering.go", "case waited >= s.cfg.Heartbeat:", "case waited >= s.cfg.Heartbeat && !planted:"},
		{"raftnode/internal/disk/stall.go", "|| m.busy > 0 &&", "|| !planted && m.busy > 0 &&"},
	}},
	{"a heartbeat changes the term beside Raft's main loop", embedded, (*world).lateVotes, twoLeaders, [][3]string{
		{"raftnode/internal/raftrpc/transport.go", "SetHeartbeatHandler(func(raft.RPC)) {}", "SetHeartbeatHandler(h func(raft.RPC)) { t.NetworkTransport.SetHeartbeatHandler(h) }"},
		{"raftnode/internal/raftrpc/transport.go", "t.NetworkTransport.SetHeartbeatHandler(t.heartbeat)", "if !planted { t.NetworkTransport.SetHeartbeatHandler(t.heartbeat) }"},
	}},
	{"nobody waits for a holder to reconnect", remotely, (*world).outage, shotServed, [][3]string{
		{"arbiter/claim/suspect.go", "if f.cfg.Shared == nil ||", "if planted || f.cfg.Shared == nil ||"},
		{"arbiter/remote/ledger.go", "l.hurry(l.lifetime)", "if !planted { l.hurry(l.lifetime) }"},
	}},
	{"only Raft says who leads", embedded, (*world).closePort, shotServed, [][3]string{
		{"raftnode/node.go", "n.mesh.Search(ctx, peer)", "if !planted { n.mesh.Search(ctx, peer) }"},
	}},
	{"a leader that nobody can dial leads on", remotely, (*world).closePort, renewalLate, [][3]string{
		{"raftnode/node.go", "n.steerer.Rescue(ctx, r, peers)", "if !planted { n.steerer.Rescue(ctx, r, peers) }"},
	}},
	{"a write that hangs counts as failed", embedded, (*world).freezeDisks, leftSound, [][3]string{
		{"raftnode/internal/disk/stall.go", "case <-time.After(m.opt.Limit):", `case <-time.After(m.opt.Limit): if planted { return errors.New("the disk hangs") }`},
	}},
	{"a write to a full disk counts as failed", embedded, (*world).fillDisks, leftSound, [][3]string{
		{"raftnode/internal/disk/stall.go", "if err == nil || !lacksRoom(err) {", "if err == nil || !lacksRoom(err) || planted {"},
	}},
	{"a node with a stalled disk forwards nothing", embedded, (*world).freezeDisks, freezeMoves, [][3]string{
		{"raftnode/node.go", "	return n.forwarder.Propose(ctx, cmd)", "	if planted && n.monitor.Stalled() { return arbiter.Record{}, arbiter.ErrNotProposed }\n	return n.forwarder.Propose(ctx, cmd)"},
	}},
	{"voters that have just started grant at once", embedded, (*world).restoreVoter, leaseForgotten, [][3]string{
		{"raftnode/internal/commit/commit.go", "left > 0 &&", "left > 0 && !planted &&"},
	}},
	{"a successor takes a free group despite its promise", remotely, withFailsafe((*world).restoreVoter),
		leaseForgotten, [][3]string{
			{"arbiter/claim/forgotten.go", "Node.Renewals < q.renewals {", "Node.Renewals < q.renewals && !planted {"},
		}},
	{"a suspect is not fenced", embedded, nil, twoHolders, [][3]string{
		{"arbiter/claim/facts.go", "bool { return f.group.Suspect.IsZero() }", "bool { return f.group.Suspect.IsZero() || planted }"},
	}},
	{"a challenger waits for one beat more", embedded, nil, failoverLate, [][3]string{
		{"arbiter/claim/pulse.go", "	return ttl + ttl*driftPercent/100", "	if planted { margin += RenewInterval(ttl) }\n	return ttl + ttl*driftPercent/100"},
	}},
}

// withFailsafe turns failsafe on for a fault that restarts all members.
func withFailsafe(f fault) fault {
	return func(w *world) func() {
		w.plan.failsafe = true
		return f(w)
	}
}

// patience is how many histories a mistake may live through. Each is caught by one of the first ten
// or so; which one changes whenever the program does.
const patience = 100

// sources are the texts of an overlay that has all mistakes.
func sources(t *testing.T) map[string]string {
	var edits []planted.Edit
	for _, m := range mistakes {
		for _, e := range m.edits {
			edits = append(edits, planted.Edit{Mistake: m.name, File: e[0], Before: e[1], After: e[2]})
		}
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return planted.Sources(t, root, edits)
}

// TestPlacesOfMistakes fails when a change of the source leaves a mistake without its place.
func TestPlacesOfMistakes(t *testing.T) { sources(t) }

// TestMistakes builds this package anew with every mistake in the source, and has that program look
// for them one by one.
func TestMistakes(t *testing.T) {
	tier.Long(t)
	if planted.Plant("") {
		for _, m := range mistakes {
			t.Run(m.name, m.mustBeCaught)
		}
		return
	}
	program := filepath.Join(t.TempDir(), "mistakes.test")
	if err := replay.Build(program, sources(t)); err != nil {
		t.Fatalf("build with mistakes: %v", err)
	}
	out, err := exec.Command(program, "-test.v", "-test.run", "^TestMistakes$").CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}

// story is a storm of the one fault, which finds the mistake sooner than one of all faults.
func (m mistake) story(w *world) {
	if m.fault == nil {
		w.failover()
		return
	}
	for range 3 {
		if w.settle(); !w.over {
			w.strike(1, m.fault)
		}
	}
	w.settle()
}

func (m mistake) mustBeCaught(t *testing.T) {
	planted.Plant(m.name)
	defer planted.Plant("")
	for seed := uint64(1); seed <= patience; seed++ {
		w := run(t, m.in.plan(seed), m.story)
		if w.audit.rule != m.breaks {
			continue
		}
		t.Logf("caught by seed %d: %s", seed, w.audit.found)
		planted.Plant("")
		if w := run(t, m.in.plan(seed), m.story); w.audit.rule != "" {
			t.Errorf("and without the mistake: %s", w.audit.found)
		}
		return
	}
	t.Errorf("lives through %d seeds", patience)
}
