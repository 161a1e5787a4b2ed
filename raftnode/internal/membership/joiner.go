package membership

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// formPoll is how often a node polls its peers while it has no ledger.
const formPoll = 100 * time.Millisecond

// Joiner gets this node's disk into the ledger, and records what prevents that.
//
// To form a ledger, a node asks all others for their disks. It then pledges, durably and once, to
// form the ledger of exactly these disks. It does so when all others have pledged the same. So no
// two ledgers can be formed of overlapping disks, whatever crashes or is replaced in between.
//
// If a formed ledger lists this disk, the node starts with an empty log. If it lists the node with
// another disk, the node has lost its votes. It then asks the leader to admit the new disk, and
// doesn't vote before that. A node that isn't listed waits until an operator adds it.
type Joiner struct {
	cfg       *nodeconf.Config
	state     *lifecycle.State
	store     *disk.Store
	mesh      *mesh.Mesh
	routes    *routing.Table
	startRaft func(ids []string) error
	hangUp    func()
	logLimit  *logging.Limiter

	mu      sync.Mutex
	problem problem.Problem // why this node can't take full part
	since   time.Time       // since when it has had some problem
}

// JoinerParts are the things that a [Joiner] uses.
type JoinerParts struct {
	Store     *disk.Store
	Mesh      *mesh.Mesh
	Routes    *routing.Table
	StartRaft func(ids []string) error // see [engine.Engine.Start]
	HangUp    func()                   // closes all the node's connections
}

// NewJoiner returns a joiner. Call [Joiner.Resume] once, and then [Joiner.Step] after each poll at
// which the node has no vote or no leader.
func NewJoiner(cfg *nodeconf.Config, state *lifecycle.State, p JoinerParts) *Joiner {
	return &Joiner{
		cfg: cfg, state: state, store: p.Store, mesh: p.Mesh, routes: p.Routes,
		startRaft: p.StartRaft, hangUp: p.HangUp, logLimit: logging.NewLimiter(logging.RepeatEvery),
	}
}

// Resume loads the marks and starts Raft, if the disk is already part of a ledger.
func (j *Joiner) Resume(marks *disk.Marks) error {
	ledger, err := j.store.Ledger()
	if err != nil {
		return err
	}
	last, err := j.store.Storage().LastIndex()
	if err != nil {
		return fmt.Errorf("ledger log: %w", err)
	}
	if ledger == "" && last > 0 { // an earlier process formed the ledger, but didn't save its id
		ids, err := j.store.Pledge()
		if err != nil {
			return err
		}
		ledger = ledgerID(j.cfg.Cluster, ids)
		if err := j.store.SetLedger(ledger); err != nil {
			return err
		}
	}
	if ledger == "" {
		return nil
	}
	j.state.SetLedger(ledger)
	if err := marks.Load(j.store.Storage()); err != nil {
		return fmt.Errorf("ledger log: %w", err)
	}
	return j.startRaft(nil)
}

// Step takes the next step towards a vote, from the answers and errors of a poll. The argument r is
// nil if Raft had not started before the poll. Step returns the pause until the next poll, and the
// remaining problem.
func (j *Joiner) Step(ctx context.Context, r *raft.Raft, peers map[string]hello.Answer, errs map[string]error) (time.Duration, error) {
	pace := j.cfg.Pace
	formed := hello.Newest(peers)
	id := string(j.state.ID())
	switch {
	case r == nil && formed != nil && formed.Lists(id):
		return formPoll, j.join(formed.Ledger)
	case r == nil && formed == nil:
		return formPoll, j.form(peers, errs)
	case r == nil, formed != nil && formed.Leads && (j.state.Lost() || !formed.ListsVoter(id)):
		return pace, j.seekAdmission(ctx, r, formed, errs)
	case j.state.Lost():
		return pace, j.noVote("", "no Raft leader is known"+hello.Explain(errs))
	}
	// A leader that only the search finds can't connect to this node. The status has its own
	// warning for that.
	if found, _ := j.routes.Leader(); found != "" {
		j.SetProblem(problem.Problem{})
		return pace, nil
	}
	return pace, problem.Problem{
		Code: problem.NoQuorum, What: "no quorum: Raft has no leader" + hello.Explain(errs),
		Remedy: fmt.Sprintf("a majority of %s must be up and reach each other", strings.Join(j.cfg.Names(), ", ")),
	}
}

// join starts Raft with an empty log, in a ledger that lists this disk.
func (j *Joiner) join(ledger string) error {
	if err := j.store.SetLedger(ledger); err != nil {
		return err
	}
	j.state.SetLedger(ledger)
	// Without a ledger, this node accepted connections from nodes of any ledger. Those must not
	// reach into this one.
	j.hangUp()
	if err := j.startRaft(nil); err != nil {
		return err
	}
	if !j.state.Lost() {
		j.SetProblem(problem.Problem{})
	}
	j.cfg.Log.Info("joined the Raft cluster", "ledger", ledger, "id", string(j.state.ID()))
	return nil
}

// form works towards the first configuration. It is called while no peer has a ledger.
func (j *Joiner) form(peers map[string]hello.Answer, errs map[string]error) error {
	if len(errs) > 0 {
		return notFormed("all nodes must be up at the same time for the first start", "waiting for %s%s", strings.Join(slices.Sorted(maps.Keys(errs)), ", "), hello.Explain(errs))
	}
	names := j.cfg.Names()
	want := []string{string(j.state.ID())}
	for name, a := range peers {
		if !slices.Equal(a.Nodes, names) {
			return notFormed("use the same configuration on every node", "%s's configuration lists the nodes %v, and %s's lists %v", name, a.Nodes, j.cfg.Self, names)
		}
		want = append(want, a.ID)
	}
	slices.Sort(want)
	mine, err := j.store.Pledge()
	if err != nil {
		return err
	}
	if mine == nil {
		mine = want
		if err := j.store.SetPledge(want); err != nil {
			return err
		}
	}
	if !slices.Equal(mine, want) {
		return notFormed("stop all nodes, move the raft directory away on each, and start them again",
			"%s began the bootstrap with the Raft ids %v, but they are now %v", j.cfg.Self, mine, want)
	}
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		if !slices.Equal(peers[name].Pledge, mine) {
			j.SetProblem(notFormed("if this lasts, see the status on "+name, "%s is reachable, but has not joined the bootstrap", name))
			// The peer hasn't pledged yet, or has pledged other disks and reports that itself.
			return nil
		}
	}
	ledger := ledgerID(j.cfg.Cluster, mine)
	j.state.SetLedger(ledger)
	if err := j.startRaft(mine); err != nil {
		return err
	}
	// The id is saved last, because it means that the log has begun.
	if err := j.store.SetLedger(ledger); err != nil {
		return err
	}
	j.SetProblem(problem.Problem{})
	j.cfg.Log.Info("created the ledger (the cluster state, kept in Raft)", "ledger", ledger, "disks", mine)
	return nil
}

// ledgerID returns the id of the ledger that these servers form. It is the same on every node.
func ledgerID(cluster string, ids []string) string {
	sum := sha256.Sum256([]byte(cluster + "\n" + strings.Join(ids, "\n")))
	return hex.EncodeToString(sum[:8])
}

func notFormed(remedy, format string, args ...any) problem.Problem {
	return problem.Problem{Code: problem.LedgerNotFormed, What: "the cluster has not formed yet: " + fmt.Sprintf(format, args...), Remedy: remedy}
}

// seekAdmission asks the leader to admit this disk.
func (j *Joiner) seekAdmission(ctx context.Context, r *raft.Raft, formed *hello.Answer, errs map[string]error) error {
	id := string(j.state.ID())
	other := formed.OtherDisk(id)
	unlisted := other == "" && !formed.Lists(id)
	if changed := j.state.SetLost(unlisted); changed {
		j.cfg.Log.Warn("this node is not a Raft voter", "reason", j.noVote(other, "requesting admission").String())
	}
	leader := formed.Leader
	if formed.Leads {
		leader = raftconf.NodeOf(formed.ID)
	}
	l := j.mesh.LinkToLeader(leader)
	if l == nil {
		return j.noVote(other, "no Raft leader is known"+hello.Explain(errs))
	}
	ask := admitRequest{ID: id}
	if r != nil {
		ask.Applied = r.AppliedIndex()
	}
	ctx, cancel := context.WithTimeout(ctx, 4*j.cfg.Heartbeat)
	defer cancel()
	var got admitAnswer
	if err := l.Call(ctx, wire.AskReadmit, ask, &got); err != nil {
		return j.noVote(other, "admission was requested"+hello.Explain(map[string]error{leader: err}))
	}
	j.SetProblem(j.noVote(other, "the leader "+leader+" is admitting the node"))
	if r == nil {
		return j.join(got.Ledger)
	}
	if got.Voter {
		j.NoteAdmitted()
	}
	return nil
}

// noVote returns the problem of a disk without a vote. The argument other is the disk by which the
// ledger knows this node, or "". The argument progress describes how far the admission has come.
func (j *Joiner) noVote(other, progress string) problem.Problem {
	self := j.cfg.Self
	if other == "" && j.state.Facts().Unlisted {
		return problem.Problem{
			Code: problem.NodeNotAdded, Node: self, What: self + " has not been added to the cluster, so it doesn't vote",
			Remedy: "add the node", Command: problem.Solevip("cluster", "add", self),
		}
	}
	known := "is not a Raft member yet"
	if other != "" {
		known = "has a new Raft state directory"
	}
	return problem.Problem{
		Code: problem.LedgerDiskNew, Node: self, Remedy: "keep a majority of the existing voters up",
		What: fmt.Sprintf("%s %s, so it doesn't vote until the leader has admitted it, which is automatic: %s", self, known, progress),
	}
}

// NoteAdmitted records that this disk has its vote.
func (j *Joiner) NoteAdmitted() {
	j.state.SetAdmitted()
	j.cfg.Log.Info("admitted to the Raft cluster again", "id", string(j.state.ID()))
}

// SetProblem records why this node can't take full part. The zero value clears the problem. A
// problem is logged only if it lasts, because elections and staggered starts end by themselves.
func (j *Joiner) SetProblem(p problem.Problem) {
	j.mu.Lock()
	now := time.Now()
	if j.problem.IsZero() {
		j.since = now
	}
	j.problem = p
	lasted := now.Sub(j.since)
	j.mu.Unlock()
	if !p.IsZero() && lasted >= 4*j.cfg.Heartbeat && j.logLimit.Allow("problem") {
		j.cfg.Log.Warn("this node is not part of a Raft quorum at the moment", "problem", p.String())
	}
}

// Problem returns the last value of [Joiner.SetProblem].
func (j *Joiner) Problem() problem.Problem {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.problem
}
