package control

import (
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// How does another member replace the synchronous standby?
//
//  1. The primary reports a nominee, for a reason of [Machine.whyReplace].
//  2. The ledger drops the standby ([ReplaceStandby]). Commits keep waiting, and a former standby that
//     works keeps acknowledging them. From here on no node may take over.
//  3. The nominee begins to acknowledge ([Machine.ShouldAcknowledge]).
//  4. The primary adds it like any standby ([AddStandby]): the driver shuts out the other members, and
//     proves that the nominee has every commit. Only then does the ledger name it.
//  5. The former standby becomes asynchronous, and is let in again.
//
// A nominee that fails its turn gives way to the next best member, which may be the former standby.
// After alone_after without a standby, commits stop waiting.

const (
	// replaceAfter is how long a standby may be silent: four polls of the hold, less their jitter.
	replaceAfter = 480 * time.Millisecond
	// suspectPause is how long a member that was replaced, and was only slow, doesn't return that quickly.
	suspectPause = 5 * time.Minute
	// unfitLimit is how long a standby must be unfit without a break, beside a spare that is fit.
	unfitLimit = 15 * time.Second
	// nomineeTurn is how long a nominee has to acknowledge. Otherwise it is passed over for retryPause.
	nomineeTurn, retryPause = 3 * time.Second, time.Minute
)

// mention is a member, and when something happened to it.
type mention struct {
	node string
	at   time.Duration
}

func (e mention) names(node string, now, within time.Duration) bool {
	return e.node == node && now-e.at < within
}

// replacement is what a primary remembers of its choice of a standby.
type replacement struct {
	spare                        string
	nominee, passedOver, suspect mention
	began                        time.Duration // when the standby fell silent, or was to be replaced
	addedAt, unfitSince          time.Duration // of the standby
	proposed                     uint64        // the serial that the ledger gets if it accepts the last proved standby
	settled                      bool          // this process has changed the record, so the proposals of earlier ones are stale
}

// grade says how good a standby a member would be.
type grade int

const (
	unusable grade = iota
	slow           // it may need long to connect, or to take over
	copyOnly       // it would keep a second copy, but not take over
	ready
)

func (m *Machine) grade(now time.Duration, own proof.Facts, member Member) grade {
	p, r := m.ledger.pair(own, member.Node), m.replacement
	// The nominee reconnects in order to acknowledge, and its failed proof has shut the others out.
	if failed := r.nominee.node != "" && r.nominee.at == 0; (failed || member.Node == r.nominee.node) && m.ledger.Data.Partner == "" {
		p.Partner.Receiving = true
		// A report is stale for a moment when two beats overlap. That must not end the nominee's turn.
		p.Partner.Fresh = p.Partner.Fresh || !failed && now-r.nominee.at < CheckEvery
	}
	switch {
	case member.Async || !member.Alive || member.Life == "" || proof.WhyNoSpare(p) != "":
		return unusable
	case p.Partner.ReplaysSlowly() || r.passedOver.names(member.Node, now, retryPause):
		return slow
	case member.Unfit != "" || p.Partner.Obstacle != "" || p.Partner.Loses != "" || p.Partner.Rehearsal.Failed != "":
		return copyOnly
	}
	return ready
}

// bestSpare prefers, among equals, a member that already acknowledges, and then the higher priority.
func (m *Machine) bestSpare(now time.Duration, own proof.Facts) (node string, best grade) {
	g := m.ledger
	for _, member := range g.Members {
		if member.Node == g.Self || member.Node == g.Data.Partner {
			continue
		}
		switch is := m.grade(now, own, member); {
		case is == unusable:
		case member.Node == g.Wanted && g.Data.Partner != "":
			return member.Node, is
		case is > best || is == best && g.side(member.Node).Acknowledges:
			node, best = member.Node, is
		}
	}
	return node, best
}

// nominate chooses the next standby. It returns why the present one is replaced, or "".
func (m *Machine) nominate(now time.Duration, own proof.Facts, verdict proof.Verdict, silentFor time.Duration) (why string) {
	g, r := m.ledger, &m.replacement
	if s := g.side(r.suspect.node); !s.Fresh || !s.Up {
		r.suspect = mention{}
	}
	if g.Data.Partner != "" || !m.server.Waits || m.Never && m.WaitsForNominee(now) == 0 {
		r.began = 0
	}
	switch barred := !g.knowsNominees() || g.Maintenance || g.Sealed || g.CutOff || m.stallsByItself(now); {
	case m.proposalIsOpen():
		return ""
	case barred && r.began == 0 || !m.server.Writable:
		r.spare, r.nominee, r.unfitSince = "", mention{}, 0
		return ""
	case g.Data.Partner == "":
		m.keepNominee(now, own)
		return ""
	case !m.standbyReceives(now):
		silentFor = min(max(silentFor, m.replies.Owed), now-r.addedAt, now-m.replies.Transfer.AdvancedAt)
	}
	spare, is := m.bestSpare(now, own)
	r.spare, r.nominee = spare, mention{}
	if why = m.whyReplace(now, verdict, silentFor, is); why != "" {
		r.nominee, r.began = mention{spare, now}, now-silentFor
	}
	return why
}

// whyReplace asks more of the spare the less is wrong with the standby. The first match wins.
func (m *Machine) whyReplace(now time.Duration, verdict proof.Verdict, silentFor time.Duration, spare grade) string {
	g, r := m.ledger, &m.replacement
	standby, _ := g.member(g.Data.Partner)
	s, limit := g.side(standby.Node), replaceAfter
	handsOver := m.server.stop.Ordered || m.In(Switchover)
	if s.Fresh && (spare < ready || handsOver || r.suspect.names(r.spare, now, suspectPause)) {
		limit = m.patience() / 2
	}
	obstacle := g.whyNoTakeover(standby)
	switch unfitFor := since(&r.unfitSince, now, obstacle != "" && spare == ready); {
	case spare == unusable:
	case verdict.Level == proof.Broken && verdict.Node == standby.Node:
		return verdict.Why
	case g.whyLeaves() != "":
		return g.whyLeaves()
	case s.Reports && !s.Up && (verdict.Level == proof.Silent || standby.Life == "" && !s.LockedOut): // one missed check is not enough
		return "the database server of " + standby.Node + " is down"
	case silentFor >= limit:
		return standby.Node + " has stopped acknowledging commits"
	case handsOver && !standby.OutOfService || !m.stall.commitsEnd(now): // the standby may be needed at once
	case m.server.Backup != "": // the standby could not be shut out
	case r.spare == g.Wanted:
		return "a switchover to " + g.Wanted + " was requested"
	case spare == ready && standby.OutOfService || unfitFor >= unfitLimit:
		return obstacle
	}
	return ""
}

// whyNoTakeover says why a standby that has every commit would not replace a dead primary, or "".
func (g Standing) whyNoTakeover(standby Member) string {
	switch s := g.side(standby.Node); {
	case standby.Unfit != "":
		return standby.Unfit
	case !standby.Alive:
		return "solevip on " + s.Node + " is not responding"
	case s.FullDisk != "":
		return proof.FullDisk(s.Node, s.FullDisk).What
	case s.Lagging && s.ReplayBlocked == "": // a reader's query is no reason to move the readers
		return "replay on " + s.Node + " is far behind"
	default:
		return s.Obstacle
	}
}

// keepNominee chooses while the ledger names no standby. A nominee stays for its turn.
func (m *Machine) keepNominee(now time.Duration, own proof.Facts) {
	g, r := m.ledger, &m.replacement
	r.spare, r.unfitSince = "", 0
	if m.nominateFirstFollower(now) {
		return
	}
	nominee, _ := g.member(r.nominee.node)
	if m.grade(now, own, nominee) != unusable {
		if now-r.nominee.at < nomineeTurn || r.nominee.at != 0 && g.whyNotStandby(own, nominee) == "" {
			return
		}
		r.passedOver = mention{nominee.Node, now}
	}
	// While commits wait for it, a late report or a missed check doesn't end the only chance.
	if next, _ := m.bestSpare(now, own); next != "" || r.began == 0 || g.side(nominee.Node).Leaves() {
		r.nominee = mention{next, now}
	}
}

// proposalIsOpen reports whether the ledger may yet accept a standby whose proposal got no answer. No
// other member may acknowledge in its place until a drop has made that proposal stale.
func (m *Machine) proposalIsOpen() bool {
	g, r := m.ledger, m.replacement
	return len(g.Members) > 2 && g.Data.Partner == "" && (r.proposed == g.Data.Serial+1 || !r.settled && m.server.Waits)
}

// patience is alone_after, or its stand-in where that is "never".
func (c Config) patience() time.Duration {
	if c.Never {
		return LeastTolerance
	}
	return c.AloneAfter
}

// WaitsForNominee returns for how much longer commits wait for a replacement, or 0. The nominee's turn
// doesn't count as far as the former standby acknowledges.
func (m *Machine) WaitsForNominee(now time.Duration) time.Duration {
	r := m.replacement
	if r.began == 0 || r.nominee.node == "" {
		return 0
	}
	return max(min(max(m.heartbeat.at, r.began), r.began+nomineeTurn)+m.patience()-now, 0)
}

// LongestProof is how long a new standby may take to confirm the earlier commits.
const LongestProof = 10 * time.Second

// ProofLimit replaces that unless [Machine.CommitsEnd]. Nobody else acknowledges meanwhile, so a
// nominee must leave time for the next member.
func (m *Machine) ProofLimit(now time.Duration) time.Duration {
	if left := m.WaitsForStandby(now); left > 0 {
		return min(left, nomineeTurn)
	} else if m.Nominee() != "" {
		return min(max(m.patience(), nomineeTurn), LongestProof)
	}
	return LongestProof
}

// CommitsEnd reports whether a commit has ended on this primary a moment ago.
func (m *Machine) CommitsEnd(now time.Duration) bool { return m.stall.commitsEnd(now) }

// Nominee returns the member that is to become the standby, or "".
func (m *Machine) Nominee() string { return m.replacement.nominee.node }

func (r *replacement) stepEnded(now time.Duration, e StepEnded) {
	r.settled = r.settled || e.Err == nil && (e.Step == AddStandby || e.Step == DropStandby || e.Step == ReplaceStandby)
	switch {
	case e.Step == AddStandby && e.Err == nil:
		r.addedAt = now
	case e.Step == AddStandby && e.Cause != NotInForce:
		r.passedOver, r.nominee.at = mention{r.nominee.node, now}, 0 // its turn is over
	case e.Step == ReplaceStandby:
		r.nominee.at = now
	}
}

// knowsNominees reports whether the group has a third member, and no member runs an older release.
func (g Standing) knowsNominees() bool {
	if len(g.Members) < 3 {
		return false
	}
	for _, member := range g.Members {
		if g.side(member.Node).IgnoresNominees() {
			return false
		}
	}
	return true
}

// mayAcknowledge is false only for a member whose daemon has seen the ledger's last change, and says
// that its server doesn't acknowledge. Without a daemon, a server reconnects as it was last set up.
// While the ledger names no standby, any member may volunteer before its report shows that.
func (g Standing) mayAcknowledge(member Member) bool {
	s := g.side(member.Node)
	known := g.Data.Partner != "" && s.Fresh && s.Up && s.Serial == g.Data.Serial && g.side(g.Self).Nominee != member.Node
	return s.Acknowledges || s.Volunteers || !known && !(member.Async && s.Up)
}
