package raftnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
)

// How a node comes to take part.
//
// Forming: a disk that is part of no ledger asks every other node for its disk. When it has heard
// from all of them it pledges, durably and once, to form the ledger of exactly these disks, and
// forms it when all others have pledged the same. So two different ledgers can't be formed of
// overlapping disks, whatever crashes or is replaced in between.
//
// Joining what is formed: a disk that the formed configuration lists just starts, with an empty
// log. A node whose name is listed with another disk has lost its disk, and its votes with it: it
// doesn't vote but asks the leader to be re-admitted under its new disk (readmit.go). One whose name
// isn't listed waits until an operator has it added (members.go).

// formPoll is how often a node asks around while there's no ledger yet.
const formPoll = 100 * time.Millisecond

// admit works towards taking part until the node closes.
func (n *Node) admit(ctx context.Context) {
	for ctx.Err() == nil {
		again, err := n.admitStep(ctx)
		if err != nil && ctx.Err() == nil {
			n.setProblem(problem.Of(err, problem.LedgerDiskFailed))
			again = n.timing.Pace
		}
		wire.Pause(ctx, nil, again)
	}
}

// admitStep does the next thing and says when to look again.
func (n *Node) admitStep(ctx context.Context) (time.Duration, error) {
	pace := n.timing.Pace
	if n.ended() != nil {
		return pace, nil
	}
	r := n.currentRaft()
	if r != nil && r.State() == raft.Leader && n.isVoter(r) && n.isLost() {
		n.noteAdmitted() // it was elected before it heard of its vote, and has no leader to ask
	}
	leader := "" // that sends this node its log
	if r != nil {
		_, id := r.LeaderWithID()
		leader = nodeOf(id)
	}
	votes := r != nil && n.isVoter(r) && !n.isLost()
	_, waits := n.ballot.state()
	if votes && leader != "" && waits == "" {
		n.setProblem(problem.Problem{})
	}
	had := n.marks.all() // logs grow while the others are asked
	began := time.Now()
	peers, errs := n.firstHello(ctx)
	n.notePaths(ctx, peers)
	if r != nil {
		n.examine(ctx, r, peers)
		_, waits = n.ballot.state()
	}
	switch {
	case votes && waits != "":
		return pace, problem.Problem{
			Code: problem.LedgerDiskPutBack, Node: n.opt.Self, What: waits,
			Remedy: "start the daemon there, or, if that disk is lost for good, begin the ledger anew with solevip ledger import",
		}
	case votes && leader == n.opt.Self: // so that it soon knows whom it doesn't reach
		rest := pace - time.Since(began) // a dead node must not make a stranded one wait twice
		n.rescue(ctx, r, peers)
		return rest, nil
	case votes && leader != "":
		return 2 * pace, nil
	}
	for name, i := range peers { // this may be why there's no leader
		switch {
		case i.Waits != "":
			errs[name] = errors.New(i.Waits)
		case len(i.Servers) > 0 && i.Last < had[i.ID] && !i.Lapsed: // it runs a release that doesn't see that by itself
			errs[name] = errForgot
		}
	}
	formed := newest(peers)
	id := string(n.store.id())
	switch {
	case r == nil && formed != nil && formed.has(id):
		return formPoll, n.join(formed.Ledger)
	case r == nil && formed == nil:
		return formPoll, n.form(peers, errs)
	case r == nil, formed != nil && formed.Leads && (n.isLost() || !n.votes(formed)):
		return pace, n.seekAdmission(ctx, r, formed, errs)
	case n.isLost():
		return pace, n.outside("", "no leader is known to ask"+because(errs))
	}
	if found, _ := n.leader.get(); found != "" { // it can't connect to this node, and the status warns of that
		n.setProblem(problem.Problem{})
		return pace, nil
	}
	return pace, problem.Problem{
		Code: problem.NoQuorum, What: "the ledger has no leader" + because(errs),
		Remedy: fmt.Sprintf("a majority of %s must be up and reach each other", strings.Join(nodeNames(n.opt.Peers), ", ")),
	}
}

// votes says whether this disk is a voter in a peer's configuration.
func (n *Node) votes(i *introduction) bool {
	return slices.Contains(i.Servers, member{ID: string(n.store.id()), Voter: true})
}

// newest is the best word on the formed ledger: the leader's, or else the newest term's.
func newest(peers map[string]introduction) *introduction {
	var best *introduction
	for _, i := range peers {
		switch {
		case len(i.Servers) == 0:
		case best == nil, i.Leads && !best.Leads, i.Leads == best.Leads && i.Term > best.Term:
			best = &i
		}
	}
	return best
}

// firstHello is helloAll, but soon done when Raft has just started: this node votes only when it has
// asked (ballot.go).
func (n *Node) firstHello(ctx context.Context) (map[string]introduction, map[string]error) {
	if n.currentRaft() != nil && !n.ballot.wasAsked() {
		soon, cancel := context.WithTimeout(ctx, n.timing.Heartbeat/2)
		defer cancel()
		ctx = soon
	}
	return n.helloAll(ctx)
}

// helloAll is hello within a heartbeat, and notes whom this node reaches.
func (n *Node) helloAll(ctx context.Context) (map[string]introduction, map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Heartbeat)
	defer cancel()
	peers, errs := n.hello(ctx)
	n.reach.note(peers)
	return peers, errs
}

// hello asks every other node who it is. Both maps are by node name.
func (n *Node) hello(ctx context.Context) (map[string]introduction, map[string]error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	peers, errs := map[string]introduction{}, map[string]error{}
	for name := range n.links {
		wg.Go(func() {
			i, err := n.helloBy(ctx, route{leader: name})
			if err == nil && i.Ledger != "" && i.Ledger == n.opt.Left {
				err = errors.New("it is still in the ledger that this node has left")
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[name] = err
				return
			}
			peers[name] = i
		})
	}
	wg.Wait()
	return peers, errs
}

// because lists what went wrong with which peer, for people: " (arb: connection refused)".
func because(errs map[string]error) string {
	if len(errs) == 0 {
		return ""
	}
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		texts = append(texts, name+": "+wire.Explain(errs[name]).String())
	}
	return " (" + strings.Join(texts, "; ") + ")"
}

// join starts with an empty log in a ledger that lists this disk.
func (n *Node) join(ledger string) error {
	if err := n.store.setLedger(ledger); err != nil {
		return err
	}
	n.setLedger(ledger)
	n.port.conns.HangUp() // without a ledger this node was greeted by nodes of any, which must not follow it into this one
	if err := n.startRaft(nil); err != nil {
		return err
	}
	if !n.isLost() {
		n.setProblem(problem.Problem{})
	}
	n.log.Info("joined the ledger", "ledger", ledger, "id", string(n.store.id()))
	return nil
}

// form brings the first configuration about. Nobody among the peers has a ledger.
func (n *Node) form(peers map[string]introduction, errs map[string]error) error {
	if len(errs) > 0 {
		return notFormed("to form it, all nodes must be up at once", "waiting for %s%s", strings.Join(slices.Sorted(maps.Keys(errs)), ", "), because(errs))
	}
	names := nodeNames(n.opt.Peers)
	want := []string{string(n.store.id())}
	for name, i := range peers {
		if !slices.Equal(i.Nodes, names) {
			return notFormed("use the same file on every node", "%s's file lists the nodes %v, and %s's lists %v", name, i.Nodes, n.opt.Self, names)
		}
		want = append(want, i.ID)
	}
	slices.Sort(want)
	mine, err := n.store.pledge()
	if err != nil {
		return err
	}
	if mine == nil {
		mine = want
		if err := n.store.setPledge(want); err != nil {
			return err
		}
	}
	if !slices.Equal(mine, want) {
		return notFormed("stop all nodes, move the raft directory away on each, and start them again",
			"%s agreed to form it with the disks %v, and now they are %v", n.opt.Self, mine, want)
	}
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		if !slices.Equal(peers[name].Pledge, mine) {
			n.setProblem(notFormed("if this lasts, see the status on "+name, "%s answers, and has not agreed to form it", name))
			return nil // it hasn't pledged yet, or pledged to other disks and says so itself
		}
	}
	ledger := ledgerID(n.opt.Cluster, mine)
	n.setLedger(ledger)
	if err := n.startRaft(mine); err != nil {
		return err
	}
	if err := n.store.setLedger(ledger); err != nil { // only now: it says that the log has begun
		return err
	}
	n.setProblem(problem.Problem{})
	n.log.Info("ledger formed", "ledger", ledger, "disks", mine)
	return nil
}

func notFormed(remedy, format string, args ...any) problem.Problem {
	return problem.Problem{Code: problem.LedgerNotFormed, What: "no ledger yet: " + fmt.Sprintf(format, args...), Remedy: remedy}
}

// outside is the problem of a disk that has no vote. The ledger may know the node by another disk,
// and progress says how far its admission has come.
func (n *Node) outside(other, progress string) problem.Problem {
	self := n.opt.Self
	if other == "" && n.isUnlisted() {
		return problem.Problem{
			Code: problem.NodeNotAdded, Node: self, What: "the ledger doesn't list " + self + ", so it doesn't vote",
			Remedy: "it waits for", Command: problem.Solevip("cluster", "add", self),
		}
	}
	known := "doesn't list " + self
	if other != "" {
		known = fmt.Sprintf("knows %s by another disk (%s)", self, other)
	}
	return problem.Problem{
		Code: problem.LedgerDiskNew, Node: self, Remedy: "keep a majority of the ledger's own nodes up",
		What: fmt.Sprintf("the ledger %s, so %s doesn't vote until the leader has admitted it: %s", known, n.store.id(), progress),
	}
}

// seekAdmission asks the leader to take this disk in.
func (n *Node) seekAdmission(ctx context.Context, r *raft.Raft, formed *introduction, errs map[string]error) error {
	id := string(n.store.id())
	n.mu.Lock()
	other := formed.otherDisk(id)
	fresh := !n.lost
	n.lost, n.unlisted = true, other == "" && !formed.has(id)
	n.mu.Unlock()
	if fresh {
		n.log.Warn("this node doesn't vote", "reason", n.outside(other, "it asks for that now").String())
	}
	leader := formed.Leader
	if formed.Leads {
		leader = nodeOf(raft.ServerID(formed.ID))
	}
	l := n.linkTo(leader)
	if l == nil {
		return n.outside(other, "no leader is known to ask"+because(errs))
	}
	ask := admission{ID: id}
	if r != nil {
		ask.Applied = r.AppliedIndex()
	}
	ctx, cancel := context.WithTimeout(ctx, 4*n.timing.Heartbeat)
	defer cancel()
	var got admitted
	if err := l.Call(ctx, wire.AskReadmit, ask, &got); err != nil {
		return n.outside(other, "it has asked the leader"+because(map[string]error{leader: err}))
	}
	n.setProblem(n.outside(other, "the leader "+leader+" is admitting it"))
	if r == nil {
		return n.join(got.Ledger)
	}
	if got.Voter {
		n.noteAdmitted()
	}
	return nil
}

func (n *Node) noteAdmitted() {
	n.mu.Lock()
	n.lost, n.unlisted = false, false
	n.mu.Unlock()
	n.log.Info("admitted to the ledger again", "id", string(n.store.id()))
}

// setProblem notes what keeps the node from its part; the zero value says that nothing does. Elections and
// staggered starts pass by themselves, so the log hears of a problem only after a while.
func (n *Node) setProblem(p problem.Problem) {
	n.mu.Lock()
	now := time.Now()
	if n.problem.IsZero() {
		n.troubled = now
	}
	n.problem = p
	lasted := now.Sub(n.troubled)
	n.mu.Unlock()
	if !p.IsZero() && lasted >= 4*n.timing.Heartbeat && n.said.ok("problem") {
		n.log.Warn("this node cannot take full part in the ledger", "problem", p.String())
	}
}

func (n *Node) isLost() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lost
}

func (n *Node) isUnlisted() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.unlisted
}

// isVoter says whether this disk votes by the configuration that it knows.
func (n *Node) isVoter(r *raft.Raft) bool {
	id := n.store.id()
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.ID == id && s.Suffrage == raft.Voter
	})
}
