package proof

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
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
	// Life is the server's now; "" while it is down.
	Life string
	// Trusted says that the ledger trusts its copy of the data.
	Trusted bool

	note string // how the last step on its server failed
}

// Pair is a writer, and the replica that is its partner or could be.
type Pair struct {
	Writer, Partner Side
	// Serial and Life are those of the ledger's record.
	Serial uint64
	Life   string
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
	// Broken ends the partnership at once.
	Broken
	// Complete means that the partner has every acknowledged write. A planned move may go there,
	// but no failover could.
	Complete
	// Proved means that the partner may take over.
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

func because(code problem.Code, node, format string, args ...any) Reason {
	return Reason{code, node, fmt.Sprintf(format, args...)}
}

func (r Reason) found() bool { return r.Why != "" }

// Whole reports whether the partner is proved to have every acknowledged write.
func (v Verdict) Whole() bool { return v.Level == Complete || v.Level == Proved }

// Judge says whether the ledger's partner may take over from a writer that serves. The worst level
// comes first, and Proved only when no rule is left.
func Judge(p Pair) Verdict {
	if why := p.breach(); why.found() {
		return Verdict{Broken, why}
	}
	if why := p.silence(); why.found() {
		return Verdict{Silent, why}
	}
	if why := p.doubt(); why.found() {
		return Verdict{Unproved, why}
	}
	if p.Obstacle != "" {
		return Verdict{Complete, Reason{problem.NodeUnfit, p.Partner.Node, p.Obstacle}}
	}
	if p.Partner.Obstacle != "" {
		return Verdict{Complete, Reason{problem.FencePathBroken, p.Writer.Node, p.Partner.Obstacle}}
	}
	return Verdict{Level: Proved}
}

// WhyNotPair says why a replica can't become the partner, or "". One that is behind may: from then
// on no write is on the writer alone. So may one whose release reports nothing, during an upgrade.
func WhyNotPair(p Pair) string { return p.unpairable().Why }

func (p Pair) unpairable() Reason {
	switch r := p.Partner; {
	case fault(p.Writer, p.Partner).found():
		return fault(p.Writer, p.Partner)
	case !r.Reports:
		return Reason{}
	case !r.seen():
		return because(problem.DatabaseUnreported, r.Node, "waiting for a report on the database server of %s", r.Node)
	case r.Leaves():
		return because(problem.ServerDown, r.Node, "the database server of %s is being stopped", r.Node)
	case r.FullDisk != "": // commits would soon wait for it
		return Reason{problem.DiskFull, r.Node, FullDisk(r.Node, r.FullDisk).What}
	}
	return p.unlinked()
}

// Ails reports whether a writer says that its own server or storage takes no writes.
func (s Side) Ails() bool {
	return s.Reports && !s.LockedOut && (!s.Up || !s.Open || s.HindranceCode == problem.WritesHang)
}

// seen reports whether the facts are fresh ones of a server that answers.
func (s Side) seen() bool { return s.Reports && s.Fresh && s.Up }

// current reports whether the facts are also from after the ledger's last change.
func (p Pair) current(s Side) bool { return s.seen() && s.Serial == p.Serial }

// fault is what is wrong with a writer or a replica, paired or not.
func fault(w, r Side) Reason {
	switch {
	case w.seen() && w.Breaks != "":
		return w.broken()
	case r.seen() && r.Breaks != "":
		return r.broken()
	case r.Life != "" && !r.Trusted:
		return Reason{problem.NeedsCopy, r.Node, Untrusted(r.Node)}
	}
	return Reason{}
}

// broken is the reason for a server with a problem that breaks the promise.
func (s Side) broken() Reason {
	return Reason{cmp.Or(s.BreaksCode, problem.UnsafeSetting), s.Node, s.Node + ": " + s.Breaks}
}

// notUp is the reason for a server that its daemon can't query.
func (s Side) notUp() Reason {
	if s.LockedOut {
		return Reason{s.lockedOut().Code, s.Node, s.lockedOut().What}
	}
	return because(problem.ServerDown, s.Node, "the database server of %s is not responding", s.Node)
}

// stale is the reason for a daemon that was not heard lately.
func (s Side) stale() Reason {
	return because(problem.DatabaseUnreported, s.Node, "%s has not reported its database state recently", s.Node)
}

// Untrusted is the reason for a copy that the ledger doesn't trust.
func Untrusted(node string) string {
	return node + " needs a rebuild: its data can't be trusted to be a complete replica of the primary"
}

// breach is positive knowledge that a take-over could lose a write.
func (p Pair) breach() Reason {
	switch w, r := p.Writer, p.Partner; {
	case fault(p.Writer, p.Partner).found():
		return fault(p.Writer, p.Partner)
	case !p.current(w) || !w.Open:
		return Reason{}
	case !w.Waits:
		return because(problem.CommitsDontWait, w.Node, "commits on %s don't wait for %s: the synchronous replication settings were changed", w.Node, r.Node)
	case w.Stranger != "":
		return because(problem.Stranger, w.Node, "a replica at %s acknowledges commits in place of %s", w.Stranger, r.Node)
	case p.current(r) && !p.Outdated && r.Unsure == "" && w.Beating && w.Applied > r.Received+maxUnreceived:
		return because(problem.NotReceiving, r.Node, "%s has not received the last %d s of acknowledged commits", r.Node, w.Applied-r.Received)
	}
	return Reason{}
}

// silence is why commits can't count on the partner's answer.
func (p Pair) silence() Reason {
	switch w, r := p.Writer, p.Partner; {
	case !p.current(w) || !w.Open: // older facts are about another standby, or none
		return Reason{}
	case !w.Answered || w.Unanswered:
		return because(problem.CommitsWait, r.Node, "commits are stalled, because the synchronous standby %s has stopped acknowledging them", r.Node)
	case p.current(r) && (r.Source != w.Node || !r.Receiving):
		return p.unlinked()
	}
	return Reason{}
}

// unlinked says how a replica's own report falls short of a partner's.
func (p Pair) unlinked() Reason {
	switch w, r := p.Writer, p.Partner; {
	case r.Source == w.Node && !r.Receiving && r.Uncompared:
		why := r.Node + " has not been checked for errant transactions yet"
		return Reason{problem.Unconfirmed, r.Node, with(why, r.note)}
	case r.Source != w.Node || !r.Receiving:
		return because(problem.NotReceiving, r.Node, "%s is not replicating from %s", r.Node, w.Node)
	case !r.Acknowledges:
		return because(problem.NotReceiving, r.Node, "%s replicates from %s, but not synchronously", r.Node, w.Node)
	}
	return Reason{}
}

// doubt is the first part of the proof that is missing.
func (p Pair) doubt() Reason {
	for _, s := range []Side{p.Partner, p.Writer} {
		if why := p.unseen(s); why.found() {
			return why
		}
	}
	switch w, r := p.Writer, p.Partner; {
	case r.Logins.Code != "":
		return Reason{r.Logins.Code, r.Node, r.failedLogin().What}
	case r.Life != p.Life:
		return because(problem.ServerRestarted, r.Node, "the database server of %s has restarted", r.Node)
	case !w.Open:
		return because(problem.ServerClosed, w.Node, "the database server of %s is read-only", w.Node)
	case !w.Beating && w.Hindrance != "":
		return because(w.HindranceCode, w.Node, "%s: %s", w.Node, w.Hindrance)
	case !w.Beating && w.Committing:
		return because(problem.WritesHeldUp, w.Node, "%s's heartbeat write is slow; client commits still succeed", w.Node)
	case !w.Beating:
		return because(problem.WritesHang, w.Node, "the heartbeat write on %s does not commit", w.Node)
	case p.unlinked().found():
		return p.unlinked()
	case !r.Applying:
		return because(problem.NotApplying, r.Node, "replay is stopped on %s", r.Node)
	case r.Applied == 0 || r.Data != w.Data:
		return because(problem.NotApplying, r.Node, "%s has not replayed a heartbeat write from %s yet", r.Node, w.Node)
	case !r.Advancing || w.Applied > r.Applied+MaxLag:
		why := because(problem.Behind, r.Node, "replay on %s is %d s behind", r.Node, max(w.Applied, r.Applied+1)-r.Applied)
		if w.Applied <= r.Applied+MaxLag { // that lag alone would be no obstacle
			why.Why += ", and is not advancing"
		}
		return why
	}
	return Reason{}
}

// unseen says why a server's facts can't be counted on.
func (p Pair) unseen(s Side) Reason {
	switch {
	case !s.Fresh:
		return s.stale()
	case !s.Reports:
		return because(problem.DatabaseUnreported, s.Node, "%s does not report its replication state: solevip there is starting", s.Node)
	case !s.Up:
		return s.notUp()
	case s.Serial != p.Serial:
		return because(problem.Unconfirmed, s.Node, "%s has not reported yet that synchronous replication is active", s.Node)
	case s.Unsure != "":
		return because(problem.Unconfirmed, s.Node, "%s: %s", s.Node, s.Unsure)
	}
	return Reason{}
}
