package proof

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// Every is how often the writer commits a heartbeat, and how often each daemon reports.
	Every = time.Second
	// Fresh is how old a heartbeat or a report may be. It is below two heartbeats, so that a status
	// shows whatever happened that long ago.
	Fresh = Every + 750*time.Millisecond
	// Standstill is how long a replica may apply no heartbeat. It reads the table once a second, so
	// two readings in a row may be the same.
	Standstill = 3 * Every
)

// Limits, in heartbeats.
const (
	// MaxLag is how far a partner may be behind. A take-over waits until that is applied.
	MaxLag = 10
	// maxUnreceived is how far the partner's report may trail the writer's. A heartbeat's position
	// travels through the ledger, is looked up, and travels back.
	maxUnreceived = 8
)

// Side is one server, as the judging node knows it.
type Side struct {
	Node string
	Facts
	Reports bool // its daemon reports facts at all
	Fresh   bool // that daemon was heard within [Fresh]
	// RunID is the server's present run ID, or "" while it is down.
	RunID string
	// Trusted says that the ledger trusts its copy of the data.
	Trusted bool

	lastError string // how the last step on its server failed
}

// Pair is a primary, and the replica that is its standby or could be.
type Pair struct {
	Primary, Standby Side
	// Serial and RunID are those of the ledger's record.
	Serial uint64
	RunID  string
	// Obstacle is why the partner would not take the group, whatever its data, as the ledger shows.
	Obstacle string
	// Outdated says that the two have not exchanged reports since an outage of the ledger. Their
	// heartbeats can't be compared then.
	Outdated bool
}

// Level is what follows from a verdict. The zero value is that nothing is proved.
type Level int

// The levels.
const (
	// Unproved keeps the partner, but it isn't shown as able to take over, and gets no planned move.
	Unproved Level = iota
	// Silent is Unproved, and counts towards alone_after.
	Silent
	// Broken means that the standby is dropped at once.
	Broken
	// Complete means that the standby has every acknowledged write. A planned move may go there,
	// but no failover could.
	Complete
	// Proved means that the standby may take over.
	Proved
)

func (l Level) String() string {
	return [...]string{"unproved", "silent", "broken", "complete", "proved"}[l]
}

// Verdict is a level, and its reason. With [Proved] the reason is a warning, or zero.
type Verdict struct {
	Level Level
	Reason
}

// Reason is why a partner is not proved. The zero value is none.
type Reason struct {
	Code problem.Code
	Node string // whose server or daemon is in the way
	Why  string
}

func newReason(code problem.Code, node, format string, args ...any) Reason {
	return Reason{code, node, fmt.Sprintf(format, args...)}
}

func (r Reason) isSet() bool { return r.Why != "" }

// Whole reports whether the partner is proved to have every acknowledged write.
func (v Verdict) Whole() bool { return v.Level == Complete || v.Level == Proved }

// Judge says whether the ledger's partner may take over from a writer that serves. The worst level
// comes first, and Proved only when no rule is left.
func Judge(p Pair) Verdict {
	if why := p.findBreach(); why.isSet() {
		return Verdict{Broken, why}
	}
	if why := p.findSilence(); why.isSet() {
		return Verdict{Silent, why}
	}
	if why := p.findMissingProof(); why.isSet() {
		return Verdict{Unproved, why}
	}
	if p.Obstacle != "" {
		return Verdict{Complete, Reason{problem.NodeIneligible, p.Standby.Node, p.Obstacle}}
	}
	if p.Standby.Obstacle != "" {
		return Verdict{Complete, Reason{problem.FencePathBroken, p.Primary.Node, p.Standby.Obstacle}}
	}
	return Verdict{Level: Proved}
}

// WhyNotStandby says why a replica can't become the standby, or returns "". A replica that is
// behind may become it, because from then on no write is only on the primary. So may a replica that
// doesn't report its state.
func WhyNotStandby(p Pair) string { return p.whyNotStandby().Why }

// whyNotStandby is [WhyNotStandby] with the reason's code and node.
func (p Pair) whyNotStandby() Reason {
	switch r := p.Standby; {
	case findFault(p.Primary, p.Standby).isSet():
		return findFault(p.Primary, p.Standby)
	case !r.Reports:
		return Reason{}
	case !r.isFreshAndUp():
		return newReason(problem.DatabaseUnreported, r.Node,
			"waiting for a report on the database server of %s", r.Node)
	case r.Leaves():
		return newReason(problem.ServerDown, r.Node, "the database server of %s is being stopped", r.Node)
	case r.FullDisk != "": // commits would soon wait for it
		return Reason{problem.DiskFull, r.Node, FullDisk(r.Node, r.FullDisk).What}
	}
	return p.whyNotSynchronous()
}

// Ails reports whether a writer says that its own server or storage takes no writes.
func (s Side) Ails() bool {
	return s.Reports && !s.LockedOut && (!s.Up || !s.Writable || s.HindranceCode == problem.WritesHang)
}

// isFreshAndUp reports whether the facts are fresh, and are those of a server that responds.
func (s Side) isFreshAndUp() bool { return s.Reports && s.Fresh && s.Up }

// hasCurrentFacts reports whether a server is up, and its facts are fresh and from after the
// ledger's last change.
func (p Pair) hasCurrentFacts(s Side) bool { return s.isFreshAndUp() && s.Serial == p.Serial }

// findFault returns what is wrong with a primary or a replica, whether or not that is its standby.
// It is zero if nothing is.
func findFault(w, r Side) Reason {
	switch {
	case w.isFreshAndUp() && w.Breaks != "":
		return w.brokenReason()
	case r.isFreshAndUp() && r.Breaks != "":
		return r.brokenReason()
	case r.RunID != "" && !r.Trusted:
		return Reason{problem.NeedsCopy, r.Node, Untrusted(r.Node)}
	}
	return findBypass(w, r)
}

// brokenReason is the reason for a server with a problem that makes a failover unsafe.
func (s Side) brokenReason() Reason {
	return Reason{cmp.Or(s.BreaksCode, problem.UnsafeSetting), s.Node, s.Node + ": " + s.Breaks}
}

// notUpReason is the reason for a server that its daemon can't query.
func (s Side) notUpReason() Reason {
	if s.LockedOut {
		return Reason{s.lockedOut().Code, s.Node, s.lockedOut().What}
	}
	return newReason(problem.ServerDown, s.Node, "the database server of %s is not responding", s.Node)
}

// staleReason is the reason for a server whose daemon has not reported recently.
func (s Side) staleReason() Reason {
	return newReason(problem.DatabaseUnreported, s.Node, "%s has not reported its database state recently", s.Node)
}

// Untrusted is the reason for a copy that the ledger doesn't trust.
func Untrusted(node string) string {
	return node + " needs a rebuild: its data can't be trusted to be a complete replica of the primary"
}

// findBreach returns positive evidence that a takeover could lose a write, or zero.
func (p Pair) findBreach() Reason {
	switch w, r := p.Primary, p.Standby; {
	case findFault(p.Primary, p.Standby).isSet():
		return findFault(p.Primary, p.Standby)
	case !p.hasCurrentFacts(w) || !w.Writable:
		return Reason{}
	case !w.Waits:
		return newReason(problem.CommitsDontWait, w.Node, "commits on %s don't wait for %s: the synchronous replication settings were changed", w.Node, r.Node)
	case w.ForeignReplica != "":
		return newReason(problem.ForeignReplica, w.Node, "a replica at %s acknowledges commits in place of %s", w.ForeignReplica, r.Node)
	case p.canCompareHeartbeats() && w.Applied > r.Received+maxUnreceived:
		return newReason(problem.NotReceiving, r.Node, "%s has not received the last %d s of acknowledged commits", r.Node, w.Applied-r.Received)
	}
	return Reason{}
}

// canCompareHeartbeats reports whether the standby's report shows which of the primary's current
// heartbeats it has received.
func (p Pair) canCompareHeartbeats() bool {
	return p.hasCurrentFacts(p.Standby) && !p.Outdated && p.Standby.Unsure == "" && p.Primary.HasHeartbeat
}

// findSilence says why commits can't count on the standby's acknowledgement, or is zero.
func (p Pair) findSilence() Reason {
	switch w, r := p.Primary, p.Standby; {
	case !p.hasCurrentFacts(w) || !w.Writable: // older facts are about another standby, or none
		return Reason{}
	case !w.Answered || w.Unanswered:
		return newReason(problem.CommitsWait, r.Node, "commits are stalled, because the synchronous standby %s has stopped acknowledging them", r.Node)
	case p.hasCurrentFacts(r) && (r.Source != w.Node || !r.Receiving):
		return p.whyNotSynchronous()
	}
	return Reason{}
}

// whyNotSynchronous says how a replica's own report falls short of a synchronous standby's, or is
// zero.
func (p Pair) whyNotSynchronous() Reason {
	switch w, r := p.Primary, p.Standby; {
	case r.Source == w.Node && !r.Receiving && r.Uncompared:
		why := r.Node + " has not been checked for errant transactions yet"
		return Reason{problem.Unconfirmed, r.Node, printable.WithReason(why, r.lastError)}
	case r.Source != w.Node || !r.Receiving:
		return newReason(problem.NotReceiving, r.Node, "%s is not replicating from %s", r.Node, w.Node)
	case !r.Acknowledges:
		return newReason(problem.NotReceiving, r.Node, "%s replicates from %s, but not synchronously", r.Node, w.Node)
	}
	return Reason{}
}

// findMissingProof returns the first part of the proof that is missing, or zero.
func (p Pair) findMissingProof() Reason {
	for _, s := range []Side{p.Standby, p.Primary} {
		if why := p.whyFactsDontCount(s); why.isSet() {
			return why
		}
	}
	switch w, r := p.Primary, p.Standby; {
	case r.Logins.Code != "":
		return Reason{r.Logins.Code, r.Node, r.failedLogin().What}
	case r.RunID != p.RunID:
		return newReason(problem.ServerRestarted, r.Node, "the database server of %s has restarted", r.Node)
	case !w.Writable:
		return newReason(problem.ServerClosed, w.Node, "the database server of %s is read-only", w.Node)
	case !w.HasHeartbeat && w.Hindrance != "":
		return newReason(w.HindranceCode, w.Node, "%s: %s", w.Node, w.Hindrance)
	case !w.HasHeartbeat && w.Committing:
		return newReason(problem.WritesHeldUp, w.Node, "%s's heartbeat write is slow; client commits still succeed", w.Node)
	case !w.HasHeartbeat:
		return newReason(problem.WritesHang, w.Node, "the heartbeat write on %s does not commit", w.Node)
	case p.whyNotSynchronous().isSet():
		return p.whyNotSynchronous()
	case !r.Applying:
		return newReason(problem.NotApplying, r.Node, "replay is stopped on %s", r.Node)
	case r.Applied == 0 || r.Data != w.Data:
		return newReason(problem.NotApplying, r.Node,
			"%s has not replayed a heartbeat write from %s yet", r.Node, w.Node)
	case !r.Advancing || w.Applied > r.Applied+MaxLag:
		why := newReason(problem.Behind, r.Node, "replay on %s is %d s behind", r.Node, max(w.Applied, r.Applied+1)-r.Applied)
		if w.Applied <= r.Applied+MaxLag { // that lag alone would be no obstacle
			why.Why += ", and is not advancing"
		}
		return why
	}
	return Reason{}
}

// whyFactsDontCount says why a server's facts can't be part of a proof, or is zero.
func (p Pair) whyFactsDontCount(s Side) Reason {
	switch {
	case !s.Fresh:
		return s.staleReason()
	case !s.Reports:
		return newReason(problem.DatabaseUnreported, s.Node,
			"%s does not report its replication state: solevip there is starting", s.Node)
	case !s.Up:
		return s.notUpReason()
	case s.Serial != p.Serial:
		return newReason(problem.Unconfirmed, s.Node, "%s has not reported yet that synchronous replication is active", s.Node)
	case s.Unsure != "":
		return newReason(problem.Unconfirmed, s.Node, "%s: %s", s.Node, s.Unsure)
	}
	return Reason{}
}
