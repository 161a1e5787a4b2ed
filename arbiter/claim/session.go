package claim

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Session is the node's one registration and its one beat, which renews all its groups. The zero
// value is useless; see [NewSession].
type Session struct {
	// Manual says that this node, if it was fenced, waits for an operator before it takes anything.
	Manual bool
	// Nodes are those of this node's file, see [arbiter.Version].
	Nodes []string
	Succession
	// Machine is the hardware that this node runs on, see [arbiter.Register]. A new session takes the node's name for that of
	// one machine.
	Machine string
	// UUID is for [arbiter.Node.UUID].
	UUID string
	// Platform is for [arbiter.Node.Platform].
	Platform arbiter.Platform
	// Anew says that no earlier process of this boot left anything here, so that this may be a copy of the node.
	Anew bool
	// Unreleased are the results of [Machine.Unreleased] that an earlier daemon of this node saved.
	Unreleased []arbiter.Release

	self        arbiter.Boot
	shared      string // see arbiter.Register
	ttl, margin time.Duration
	reportEvery time.Duration // see [Session.ReportEvery]

	now        time.Duration
	rec        arbiter.Record
	pulse      Pulse // of our node, also while another boot beats in its name
	seen       bool
	registered bool
	proposing  bool
	renewalAt  time.Duration
	tells      arbiter.Watchdog // what the ledger should know of a watchdog here
	armed      bool             // an Arm was proposed, and armSeen is what the last one quoted
	armSeen    uint64
	armAt      time.Duration      // when one may be proposed again
	succeedAt  time.Duration      // when a Succeed may be
	closeAt    time.Duration      // when forgotten fences may be closed again
	silentAt   time.Duration      // when a lease is over that a former boot had until this one was registered
	down       string             // what the ledger should know of groups that are held and not up
	ineligible string             // the groups that this node can't take, for the next renewal
	ranks      string             // what the ledger should know of this node's priorities
	servers    string             // what the ledger should know of the database servers here
	probes     string             // what the ledger should know of services that were not seen stopped here
	successors arbiter.Successors // for the next renewal
	newsAt     time.Duration      // when a beat may be early, because others wait for what it says
	burstAt    time.Duration      // the same for news of a database server; see newsBurst
	end        problem.Problem    // why this boot may do nothing more
	reason     reason
	twin       twin
}

// NewSession is a session that has seen nothing yet. Its registration says of the node's file what
// is in shared.
func NewSession(self arbiter.Boot, shared string, ttl, margin time.Duration) *Session {
	return &Session{self: self, Machine: self.Node, shared: shared, ttl: ttl, margin: margin}
}

// Step takes a [Seen], [Proposed] or [Ticked] at an instant and returns what to propose, if
// anything. A registration or beat that was agreed is to be handed to every machine as [Renewed].
func (s *Session) Step(now time.Duration, e Event) []Action {
	s.now = now
	switch e := e.(type) {
	case Seen:
		s.observe(now, e.Record)
	case Proposed:
		s.proposing = false
		if e.Record.Index > 0 {
			s.observe(now, e.Record)
		}
		s.proposed(now, e)
	}
	if s.twin.found && s.end.Code == "" {
		s.end = s.whyCopied()
	}
	a, why := s.decide(now)
	s.reason = why
	if a == nil {
		return nil
	}
	return []Action{a}
}

func (s *Session) former() arbiter.Node { return s.rec.Nodes[s.self.Node] }

func (s *Session) observe(now time.Duration, r arbiter.Record) {
	if s.seen && r.Index <= s.rec.Index {
		return
	}
	is := r.Nodes[s.self.Node]
	if s.pulse.hasRenewed(is) {
		s.noteMove(now, s.former())
	}
	s.pulse.Observe(now, is)
	if s.registered && is.Boot != s.self && r.Era() > s.rec.Era() { // the backup is older than this boot
		s.registered = false
	}
	s.markTakenGroupsDown(r)
	s.rec, s.seen = r, true
	s.registered = s.registered && !r.Expects(s.self.Node) // an import has replaced the ledger
	if !s.registered {
		s.silentAt = now + TakeoverFrom(s.former(), s.ttl, s.margin)
	}
	switch n := s.former(); {
	case s.registered && n.Boot != s.self:
		s.end = problem.Problem{
			Code: problem.NameTaken, Node: s.self.Node, What: fmt.Sprintf("another machine registered as %s (%v)", s.self.Node, n.Boot),
			Remedy: "two machines must not share a name: stop or rename one of them, then restart solevip",
		}
	case n.Fenced && n.Boot.Kernel == s.self.Kernel:
		if r.Buried(s.self) { // and not another container of the same kernel
			s.end = problem.Problem{
				Code: problem.DeclaredDead, Node: s.self.Node, What: s.self.Node + " was declared dead, but is still running", Remedy: "reboot " + s.self.Node,
			}
		}
	}
}

// markTakenGroupsDown adds the groups that this node has taken since the last record to those that
// are not up. The answer to a beat can show a take before [Session.TellDown] has named its group, and
// the next beat would then report that group as up.
func (s *Session) markTakenGroupsDown(r arbiter.Record) {
	if !s.seen || sameGroups(r, s.rec) {
		return
	}
	var taken []string
	for group := range strings.FieldsSeq(r.Nodes[s.self.Node].Down) {
		if g := r.Groups[group]; g.Holder == s.self && g.Epoch != s.rec.Groups[group].Epoch {
			taken = append(taken, group)
		}
	}
	if len(taken) > 0 {
		s.down = arbiter.Down(append(taken, strings.Fields(s.down)...)...)
	}
}

// newsPerGroup spaces the beats that are sent early, since every beat is work for each group.
const newsPerGroup = 200 * time.Microsecond

// Each step of a move waits for a beat with news of a database server, and a move has about six.
const (
	newsBurst = 8                     // how many may follow each other at once
	newsPause = 25 * time.Millisecond // between further ones, with few groups
)

// earlyAt is when the next beat may be sent if it has news.
func (s *Session) earlyAt() time.Duration {
	if s.hasNewRunID() {
		return min(s.newsAt, s.burstAt)
	}
	return s.newsAt
}

func (s *Session) proposed(now time.Duration, e Proposed) {
	if r, late := e.Command.(arbiter.Release); late {
		s.releasedLate(now, r, e.Err)
		return
	}
	_, arm := e.Command.(arbiter.Arm)
	_, succeed := e.Command.(arbiter.Succeed)
	if _, renewal := e.Command.(arbiter.Renew); renewal {
		work := time.Duration(len(s.rec.Groups)) * newsPerGroup
		s.newsAt = now + max(retryPause, work)
		s.burstAt = min(max(s.burstAt, now-(newsBurst-1)*newsPause), now) + max(newsPause, work)
		if e.Err != nil {
			s.burstAt = s.newsAt
		}
	}
	switch {
	case e.Err != nil && arm: // the beat is due when it was: nothing that is told of a watchdog may cost the lease
		s.armAt = now + retryPause
	case e.Err != nil && succeed:
		s.succeedAt = now + retryPause
	case e.Err != nil:
		s.renewalAt, s.armAt = now+retryPause, now+retryPause
		s.twin.slow = true
		s.twin.spoke = arbiter.RefusedAs(e.Err) != arbiter.Stale
	case s.registered:
		s.renewalAt = e.Sent + s.renewEvery()
		if _, renewal := e.Command.(arbiter.Renew); renewal {
			s.count(e.Record.Nodes[s.self.Node].Renewals, now-e.Sent)
		}
	default:
		s.registered, s.renewalAt = !s.rec.Expects(s.self.Node), e.Sent+s.renewEvery()
		s.Unreleased = nil
	}
}

var (
	registering = because(problem.ReasonNotRegistered, "registering")
	registered  = because(problem.ReasonRegistered, "registered")
)

// decide is the order: nothing after the end, register before beating, and of a former boot
// that may still have something up, watch first that it stands still.
func (s *Session) decide(now time.Duration) (Action, reason) {
	left := s.left()
	release, late := s.lateRelease()
	switch {
	case s.end.Code != "":
		return nil, reasonOf(s.end)
	case !s.seen:
		return nil, awaitingLedger
	case !s.registered && (s.proposing || now < s.renewalAt):
		return nil, registering
	case s.mustArm() && !s.proposing && now >= s.armAt:
		s.proposing, s.armed, s.armSeen = true, true, s.former().Renewals
		return Propose{arbiter.Arm{Boot: s.self, Seen: s.armSeen, Watchdog: s.tells}}, registered
	case len(left) > 0 && !s.proposing && now >= s.succeedAt:
		s.proposing = true
		return Propose{arbiter.Succeed{Boot: s.self, Groups: left}}, registered
	case s.proposing || now < s.renewalAt && !(s.news() && now >= s.earlyAt()):
		return nil, registered
	case s.registered && (s.understated() || s.mayRaiseVersion()): // so it registers again
	case s.registered:
		s.proposing = true
		return Propose{s.renewal()}, registered
	case late: // the ledger accepts it only while the previous boot is the registered one
		s.proposing = true
		return Propose{release}, registering
	case s.mayBeCopy() && now < s.listens():
		return nil, because(problem.ReasonNotRegistered, "checking that no clone of this machine is running")
	case s.mustWatch() && now < s.pulse.SilentAt(s.ttl, s.margin):
		return nil, becausef(problem.ReasonNotRegistered, "checking that no other machine is running as %s", s.self.Node)
	}
	s.proposing, s.twin.spoke = true, true
	return Propose{arbiter.Register{
		Boot: s.self, Seen: s.former().Renewals, Shared: s.shared, TTLMS: s.ttl.Milliseconds(), Manual: s.Manual, Knows: arbiter.Version, Nodes: s.Nodes,
		First: len(s.rec.Nodes) == 0, Probes: s.probes, Machine: s.Machine, UUID: s.UUID,
	}}, registering
}

// understated reports whether challengers go by a shorter ttl than this node does. Version 1 of the
// ledger accepts the registration of a former process of this boot, however late it comes.
func (s *Session) understated() bool {
	recorded := s.former().TTLMS
	return recorded > 0 && recorded < s.ttl.Milliseconds()
}

// mayRaiseVersion reports whether an outdated ledger waits for no node any more, as after a fence was
// confirmed. Only a registration raises the version.
func (s *Session) mayRaiseVersion() bool {
	return s.rec.Outdated() && len(s.rec.OutdatedNodes(s.Nodes)) == 0
}

// untold is a fact about the hardware, where the ledger should know it and doesn't.
func (s *Session) untold(is, recorded string) string {
	if recorded == is {
		return ""
	}
	return is
}

// Tell says what the ledger should know of this node's watchdog, and reports whether that is new.
func (s *Session) Tell(w arbiter.Watchdog) bool {
	changed := s.tells != w
	s.tells = w
	return changed
}

// TellDown says which groups the ledger should know to be held here and not up, as [arbiter.Down] writes them, and reports
// whether that is new.
func (s *Session) TellDown(groups string) bool {
	changed := s.down != groups
	s.down = groups
	return changed
}

// Down returns the groups that the next renewal reports as held here and not up.
func (s *Session) Down() string { return s.down }

// SetIneligible sets the groups that this node can't take, in the format of [arbiter.Ineligible],
// for the next renewals. It reports whether they have changed.
func (s *Session) SetIneligible(groups string) bool {
	changed := s.ineligible != groups
	s.ineligible = groups
	return changed
}

// TellRanks sets the priorities that the beats report, as [arbiter.Ranks] writes them, and reports
// whether they are new.
func (s *Session) TellRanks(ranks string) bool {
	changed := s.ranks != ranks
	s.ranks = ranks
	return changed
}

// renewal returns the next renewal, with everything that this node reports in it.
func (s *Session) renewal() arbiter.Renew {
	b := arbiter.Renew{Boot: s.self, Seen: s.former().Renewals, Down: s.down, Machine: s.untold(s.Machine, s.former().Machine), UUID: s.untold(s.UUID, s.former().UUID)}
	b.Ineligible, b.Servers, b.Probes, b.Successors, b.Ranks = s.ineligible, s.servers, s.probes, s.successors, s.ranks
	if s.rec.KnowsPlatforms() && s.former().Platform != s.Platform {
		b.Platform = s.Platform
	}
	return b
}

// news reports whether others believe that a group is down which came up, or that one can't be taken
// here which can be, or don't know the life of a database server, the result of a probe, a priority, or the heirs.
// Other bad news can wait for the next beat: what went down is mostly given back before.
func (s *Session) news() bool {
	was := s.former()
	better := len(s.down) < len(was.Down) || strings.Count(s.ineligible, "\n") < strings.Count(was.Ineligible, "\n")
	differs := was.Probes != s.probes || was.Successors != s.successors || was.Ranks != s.ranks
	return s.registered && was.Boot == s.self && !s.rec.Outdated() && (better || s.hasNewRunID() || differs)
}

// mustArm reports whether the ledger knows something else of the watchdog than it should.
func (s *Session) mustArm() bool {
	return s.registered && s.former().Boot == s.self && s.former().Watchdog != s.tells
}

// Untold reports whether the ledger knows of no watchdog here, and whatever is still under way is
// stale: an Arm quotes the beat before it, and beats never go back.
func (s *Session) Untold() bool {
	n := s.former()
	return s.registered && n.Boot == s.self && !n.Watchdog.Armed() && !(s.armed && n.Renewals <= s.armSeen)
}

// Registered reports whether the ledger knows this boot and lets it act.
func (s *Session) Registered() bool { return s.registered && s.end.Code == "" }

// WhyEnded is why this boot may do nothing more; it is zero while it may.
func (s *Session) WhyEnded() problem.Problem { return s.end }

// End is the sentence of [Session.WhyEnded], or "".
func (s *Session) End() string { return s.end.String() }

// Wake is when the session wants to be [Ticked] next, if nothing happens before.
func (s *Session) Wake() (time.Duration, bool) {
	at := s.renewalAt
	if s.mustArm() && s.armAt > s.now {
		at = min(at, s.armAt)
	}
	if s.succeedAt > s.now && len(s.left()) > 0 {
		at = min(at, s.succeedAt)
	}
	if s.news() && s.earlyAt() > s.now {
		at = min(at, s.earlyAt())
	}
	watched := s.pulse.SilentAt(s.ttl, s.margin)
	if s.mayBeCopy() {
		watched = s.listens()
	}
	if !s.registered && s.seen && at <= s.now {
		at = watched
	}
	return at, at > s.now && s.end.Code == ""
}
