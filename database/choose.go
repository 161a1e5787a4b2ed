package database

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// Standing is how a group stands, as this node knows it from the ledger.
type Standing struct {
	Self  string // this node
	Group string // its name in the ledger, which may differ from the file's while it is renamed
	Epoch uint64
	Data  arbiter.Data
	// Holds says that the writer has the addresses up, as far as is known.
	Holds bool
	// Members are the nodes that may hold the group, first choice first.
	Members []Member
	// Taken says that another node has claimed the group.
	Taken bool
	// HandedOver says that the former holder released the group for a switchover or a standby.
	HandedOver bool
	// Aside says that an operator works on the machines: servers are neither started nor rearranged.
	Aside bool
	// KnowsCopies says that the ledger keeps trusted copies and heartbeats. Heartbeat is the newest.
	KnowsCopies bool
	Heartbeat   arbiter.Heartbeat
	// Sealed says that the ledger agrees to no new partner, and to no change of the trusted copies.
	Sealed bool
	// CutOff says that the ledger doesn't answer this node, so all of the above may be old. Failsafe
	// says that this has outlasted the lease, and the node holds its groups by promises.
	CutOff, Failsafe bool
}

// Member is one node that may hold the group.
type Member struct {
	Peer
	Life  string // of its server, as it told; "" while that is down
	Alive bool
	// Told is all that it reported of its server. Fresh says that it did so a moment ago.
	Told  arbiter.Served
	Fresh bool
	// Unfit says why it would not take the group, whatever its data, or is "".
	Unfit string
	// Outdated says that Told may be from before an outage of the ledger, on its side or on this one.
	// Promised says that it still asks this node for promises, so its daemon runs.
	Outdated, Promised bool
}

// step is one thing to do, with what makes it safe; the order within each is in the [Keeper].
type step int

const (
	nothing  step = iota
	start         // the server is down
	shut          // it accepts writes, and nobody gave it the group
	reopen        // it restarted on the holder, and is closed
	goAlone       // the ledger first, then the server
	pair          // the server first, then the ledger
	follow        // the writer
	unpair        // the database is detached: the ledger has no partner any more
	rewait        // with alone_after: never, commits wait even without a partner
	distrust      // a copy may have missed writes
	enrol         // the ledger lacks the id of this node's copy
	mend          // what the server can correct by itself
	renew         // it has what the former writer never acknowledged
	complain      // nothing can be done; the reason is for people
)

func (s step) String() string {
	return [...]string{"nothing", "start", "close", "reopen", "go-alone", "pair", "follow", "unpair", "wait", "distrust", "enrol", "mend", "renew", "nothing"}[s]
}

// memory is what the choice remembers from one look to the next. Instants are of the caller's clock; 0
// means that it isn't so.
type memory struct {
	lonely time.Duration // since when no partner answers
	lost   time.Duration // since when the server doesn't receive, or doesn't apply
	down   time.Duration // since when the server is down; each look sets it, also during a step
	tried  time.Duration // when a step ended last
	last   step          // that one
	failed int           // how often it failed in a row
	chores time.Duration // until when no chore is done

	takeOver takeOver
	renewals renewals
}

// isChore reports whether a step can wait for all others, and holds none of them up when it fails.
func (s step) isChore() bool { return s == enrol || s == mend }

// chorePause is how long chores rest after one failed, and how long one may take.
const chorePause = 5 * time.Second

// ended notes how a step ended.
func (m *memory) ended(now time.Duration, what step, failed bool) {
	if what.isChore() {
		if m.chores = now + lookEvery/2; failed {
			m.chores = now + chorePause
		}
		return
	}
	if what == renew && failed {
		m.renewals.failed(now)
	}
	m.tried, m.last = now, what
	if m.failed++; !failed {
		m.failed = 0
	}
}

// since keeps the instant at which something began.
func since(was *time.Duration, now time.Duration, is bool) time.Duration {
	switch {
	case !is:
		*was = 0
	case *was == 0:
		*was = now
	}
	if *was == 0 {
		return 0
	}
	return now - *was
}

// choose says what to do next, and why, while nobody opens or closes the server. It serves if it was opened for the
// epoch that this node holds. The order matters: closing comes before anything else.
func (m *memory) choose(now time.Duration, o *Options, g Standing, r Report, serves bool) (step, string) {
	s := r.State
	m.takeOver.note(g)
	switch {
	case g.Data.Writer == "" && g.CutOff:
		return nothing, "solevip won't promote or demote this server until the cluster has a quorum"
	case g.Data.Writer == "":
		return nothing, "no primary has been chosen yet; on the node that has the data, run solevip db init " + o.Group
	case g.Data.IsDetached():
		return chooseDetached(g, s)
	case s.Up && s.Writable && !serves && g.adopts():
		return nothing, "chosen as the primary by db init, and waiting for the lease"
	case s.Up && s.Writable && !serves:
		return shut, "the server is writable, but this node doesn't have the lease"
	case s.Up && s.Writable && r.own.Lacks != "":
		return shut, r.own.Lacks
	case s.Up && s.Writable && r.breached && g.Failsafe:
		return shut, g.Data.Partner + " may be missing writes, and can't be removed as the synchronous standby without a quorum"
	case r.missed != "" && (serves || g.Data.Writer != g.Self) && !m.repeats(now, distrust):
		return distrust, r.missed
	case r.Stop.Ordered && !(s.Up && s.Writable): // a writer that hands over still needs its partner kept
		return nothing, r.Stop.String()
	case s.LockedOut:
		return nothing, "the server is left as it is until solevip can log in"
	case r.yields != "" && !(serves && s.Writable):
		return nothing, "failing over to " + g.Data.Partner + ", because " + r.yields
	case m.pauses(now) && !(serves && s.Writable && m.last != goAlone && g.Data.Partner != ""): // a partnership can always end
		return nothing, ""
	case g.Aside && !(s.Up && serves):
		return nothing, "solevip doesn't manage this server during maintenance"
	case !s.Up && (!serves || g.CutOff) && g.undecided():
		return nothing, "the server will be started once the next primary is known"
	case !s.Up && s.Process == ProcessRuns && !(m.last == start && m.failed > 0):
		return nothing, "waiting for the server, which is running but not responding"
	case !s.Up && serves && g.partnerIsComplete() && !g.side(g.Data.Partner).Up && g.side(g.Data.Partner).Reports && now-m.down < lateReport:
		return nothing, "the server will be restarted unless " + g.Data.Partner + " becomes ready to take over"
	case !s.Up:
		return start, "the database server is down, so solevip starts it"
	case serves:
		return m.serve(now, o, g, r)
	case g.Data.Writer == g.Self:
		return nothing, "this node was the last primary, and will be promoted again once it has the lease"
	}
	what, why := m.replicate(now, g, s)
	if what == follow && m.last == follow && !g.Sealed && g.mayRenew(r) && g.Data.Writer == m.takeOver.writer && now >= m.renewals.next {
		return renew, "rebuilding, because this replica has unacknowledged commits of the previous primary"
	}
	return what, why
}

// pauses reports whether what failed is left alone for a while.
func (m *memory) pauses(now time.Duration) bool {
	return m.failed > 0 && now < m.tried+min(time.Second<<min(m.failed-1, 5), 30*time.Second)
}

// repeats reports whether a step is the one that failed a moment ago.
func (m *memory) repeats(now time.Duration, what step) bool { return m.last == what && m.pauses(now) }

// chore is what is done when nothing else is.
func (m *memory) chore(now time.Duration, g Standing, r Report, serves bool) (step, string) {
	mendable := dbstate.FirstProblem(r.State, func(p Problem) bool { return p.Mendable })
	switch {
	case now < m.chores || !r.Up || r.Stop.Ordered || g.Data.Writer == "" || g.Data.IsDetached():
		return nothing, ""
	case g.unlisted(r, serves) && !g.CutOff:
		return enrol, "this data directory is not registered in the ledger yet"
	case mendable != "" && !g.Aside && g.Data.Trusts(g.Self, r.Copy):
		return mend, mendable
	}
	return nothing, ""
}

// again reports whether a step was done a moment ago: what came of it may not be known yet.
func (m *memory) again(now time.Duration, what step) bool {
	return what == m.last && now < m.tried+lookEvery
}

// serve is what the writer does: it keeps a partner, as long as there is one.
func (m *memory) serve(now time.Duration, o *Options, g Standing, r Report) (step, string) {
	paired := g.Data.Partner != ""
	var verdict proof.Verdict
	if paired {
		verdict = proof.Judge(g.pair(r.own, g.Data.Partner))
	}
	silent := verdict.Level == proof.Silent && !r.stuck
	if silent && m.lonely == 0 { // commits waited before a look showed it; two more looks must show it, too
		m.lonely = now - max(min(r.owed, lookOverdue, o.AloneAfter-2*lookEvery), 0)
	}
	lonely := since(&m.lonely, now, silent)
	candidate, answers := g.answering(r.Answering)
	unfit := "no replica is ready to become one"
	if answers {
		unfit = g.whyNotPair(r.own, candidate)
	}
	switch {
	case !r.Writable && g.CutOff:
		return nothing, "the server is read-only, and will be promoted once there is a quorum"
	case !r.Writable:
		return reopen, "the primary was made read-only, or has restarted"
	case g.Data.Writer != g.Self || g.Data.Epoch != g.Epoch:
		return reopen, "the ledger doesn't list this node as the primary yet"
	case verdict.Level == proof.Broken:
		return goAlone, verdict.Why
	case paired && r.stuck:
		return nothing, "commits hang on the primary itself, so " + g.Data.Partner + " stays the synchronous standby"
	case verdict.Level == proof.Silent && g.CutOff: // a command could be agreed long after its reason has passed
		return nothing, verdict.Why + "; the primary can't switch to asynchronous commits without a quorum"
	case verdict.Level == proof.Silent && !o.Never && lonely >= o.AloneAfter:
		return goAlone, fmt.Sprintf("%s has not acknowledged commits for %v", g.Data.Partner, lonely.Round(100*time.Millisecond))
	case verdict.Level == proof.Silent || m.pauses(now):
		return nothing, verdict.Why
	case !paired && !r.Waits && o.Never && (m.last != rewait || unfit != ""): // a pairing sets the wait, too
		return rewait, "commits are asynchronous, which the configuration forbids (alone_after: never)"
	case unfit == "" && (g.Data.Partner != candidate.Node || g.Data.Life != candidate.Life):
		return pair, candidate.Node + " is connected and replicating"
	case !paired && r.Waits && !o.Never && !g.CutOff:
		return goAlone, "commits are waiting, but there is no synchronous standby"
	case !paired && r.Waits:
		return nothing, "commits wait, because there is no synchronous standby: " + unfit
	case !paired:
		return nothing, "commits are asynchronous, because there is no synchronous standby: " + unfit
	case !verdict.Whole():
		return nothing, verdict.Why
	}
	return nothing, g.Data.Partner + " is the synchronous standby"
}

// whyNotPair says why a member whose server answers can't become the partner, or "".
func (g Standing) whyNotPair(own proof.Facts, m Member) string {
	if g.Sealed {
		return "the ledger is sealed for a migration"
	}
	if g.CutOff {
		return "there is no quorum"
	}
	if m.Life == "" || !m.Alive {
		return "waiting for a report on the database server of " + m.Node
	}
	return proof.WhyNotPair(g.pair(own, m.Node))
}

// answering is the member whose server acknowledges commits. Of several nobody could say which has the
// last write.
func (g Standing) answering(from []netip.Addr) (Member, bool) {
	if len(from) != 1 {
		return Member{}, false
	}
	others := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return m.Node == g.Self })
	if i := slices.IndexFunc(others, func(m Member) bool { return m.Address.Addr() == from[0].Unmap() }); i >= 0 {
		return others[i], true
	}
	if len(others) == 1 { // it may come from another of its addresses; [Server.Pair] makes sure
		return others[0], true
	}
	return Member{}, false
}

// patience is how long replication may be interrupted before it is set up anew: the server
// reconnects by itself.
const patience = 3 * time.Second

// replicate is what every other node does: it follows the writer. Where that is right already, nothing is touched: a
// server may forget what it received when its receiver is started again.
func (m *memory) replicate(now time.Duration, g Standing, s State) (step, string) {
	writer, known := g.member(g.Data.Writer)
	follows := s.Source.IsValid() && s.Source == writer.Address
	lost := since(&m.lost, now, follows && !(s.Connected && s.Applying))
	// A partner that has restarted can't take over, so it has nothing to lose, and commits wait for it.
	restarted := g.Data.Partner == g.Self && s.Life != "" && s.Life != g.Data.Life
	present := writer.Alive || writer.Promised && (restarted || follows && s.Connected && s.Acknowledges && g.Data.Partner == g.Self)
	switch {
	case !known:
		return complain, g.Data.Writer + " was the last primary, but isn't in this node's configuration"
	case !g.Holds || !present || g.side(writer.Node).Lacks != "":
		return nothing, "waiting for " + writer.Node + ", the last primary, to be available again, or for a failover"
	case !follows:
		return follow, "not replicating from " + writer.Node
	case !s.Acknowledges && g.isPartner(s.Copy):
		return follow, "this replica is to become the synchronous standby of " + writer.Node
	case s.Acknowledges != g.isPartner(s.Copy):
		return follow, "this node becomes an asynchronous replica, because another is the synchronous standby"
	case lost >= patience && g.Data.Partner == g.Self && g.side(writer.Node).Ails():
		return nothing, "no action, because " + writer.Node + " accepts no writes and a failover may follow"
	case lost >= patience && g.Data.Partner == g.Self && writer.Outdated && !restarted:
		return nothing, "no action until " + writer.Node + " reports its database state"
	case lost >= patience && s.Connected && s.Replay.Blocked != "":
		return follow, s.Replay.Blocked + "; solevip keeps trying to resume it"
	case lost >= patience:
		return follow, fmt.Sprintf("replication has been interrupted for %v", lost.Round(time.Second))
	}
	return nothing, "replicating from " + writer.Node
}

func (g Standing) member(name string) (Member, bool) {
	i := slices.IndexFunc(g.Members, func(m Member) bool { return m.Node == name })
	if i < 0 {
		return Member{}, false
	}
	return g.Members[i], true
}

// adopts reports whether db init named this node, and solevip has not opened any server since. No
// other node may write, so a server that serves its clients is left open.
func (g Standing) adopts() bool {
	return g.Data.Writer == g.Self && g.Data.Epoch == 0 && g.Data.Former == ""
}

// undecided reports whether this node wrote last, and its partner may take over at any moment. A server that starts as the
// writer keeps what no replica has acknowledged, and could not follow the partner with that. One that starts as a replica
// drops it, and could not go on as the writer. So it starts when either is certain.
func (g Standing) undecided() bool { return g.Data.Writer == g.Self && g.Data.Partner != "" }

// isPartner reports whether this node is the one whose answers the writer waits for: the ledger's, also while that is silent, because
// what another one acknowledged it would lack. Without one it is the first whose copy is trusted, and
// whose server could be it. One with a problem that breaks the promise comes last.
func (g Standing) isPartner(id string) bool {
	if g.Data.Partner != "" {
		return g.Data.Partner == g.Self
	}
	last := ""
	for _, m := range g.Members {
		s := g.side(m.Node)
		if m.Node == g.Self {
			s.Trusted = g.Data.Trusts(g.Self, id)
		}
		switch {
		case m.Node == g.Data.Writer || !s.Trusted || m.Node != g.Self && (!m.Alive || m.Life == ""):
		case s.Breaks == "" && s.FullDisk == "":
			return m.Node == g.Self
		case last == "":
			last = m.Node
		}
	}
	return last == g.Self
}
