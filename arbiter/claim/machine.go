// Package claim is the safety rule: what this node may do about one group, and the [Permit].
//
// A [Machine] keeps facts: what the ledger says and since when it stood still (facts.go), what is up
// here (grip.go), until when the lease runs (lease.go), what is under way. Events change facts; then
// one ordered switch (rule.go) says what to do. The order is the policy: losing comes before handing
// back, before keeping, before getting. A [Session] does the same for the node's one registration and
// its renewals.
//
// It does not do any of it: it starts no goroutine, reads no clock, and knows neither Raft nor
// netlink nor a power switch. Instants are readings of the caller's clock, which must count the
// time that the machine was suspended and must not be slewed.
package claim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Config is what a machine must know about its group and its node.
type Config struct {
	Group      string
	Self       arbiter.Boot
	Protection arbiter.Protection
	Accept     arbiter.Accept // which evidence suffices
	// Addresses are the group's by this node's file, see [arbiter.Addresses]. Others are the names
	// of the file's groups; this one may be among them.
	Addresses string
	Others    []string
	// Left names groups that a former process of this boot held, and that the file doesn't have, or
	// not for this node. Another machine gives them back, until [GivenBack].
	Left []string
	// TTL is how long a beat is good for, counted from before it was sent.
	TTL time.Duration
	// Margin is how long before the deadline the addresses must be down, and how much longer
	// than the TTL a challenger waits.
	Margin time.Duration
	// Outrank names the nodes with a higher priority than ours: a free group is left to them
	// for one beat each while they are alive.
	Outrank []string
	// Priority has each member's configured priority, if checks have weights. The priorities that
	// the members report then take the place of Outrank.
	Priority map[string]uint8
	// Preempt says that the member of the highest priority takes the group in the end. So it comes
	// first even if it held the group before the present holder.
	Preempt bool
	// Peers names the other nodes that may hold the group.
	Peers []string
	// Patience is how long the group may take to come down once its permit is lost, before a
	// watchdog is not fed any more; 0: for ever.
	Patience time.Duration
	// Grace is how long a suspect that beats is left to release by itself before it is fenced: one
	// attempt to demote, and the time to have its release agreed, which an election may delay.
	// 0: not at all.
	Grace time.Duration
	// Inherited is what a former process of this boot left up, if its lease still runs.
	Inherited *Inheritance
	// Abandoned is the epoch in which a former process of this boot held the group, where no record may
	// come to say so. The service is then demoted at once. 0: the ledger will say.
	Abandoned uint64
	// Asks says that the caller carries out [Ask] and [Defend].
	Asks bool
	// Jitter is a random time of up to [AskPause], so that many groups don't ask at once.
	Jitter time.Duration
	// Demoted says that a former process of this boot is known to have left nothing of the group
	// up.
	Demoted bool
	// Database says that this node's file has a database for the group. Its server's life comes with [Served].
	Database bool
	// Services says that this node's file has services for the group, which its peers probe.
	Services bool
	// Shared is the same for all machines of a node; may be nil.
	Shared *Shared
}

// Inheritance is a group that a former process of the same boot held and had up.
type Inheritance struct {
	Epoch    uint64
	Deadline time.Duration // of the lease, on the same clock
	// Addresses are those that were up; "" where the former process was of a release that didn't
	// say.
	Addresses string
}

// Machine decides about one group on one node. The zero value is useless; see [New].
type Machine struct {
	facts
	grip

	want             bool
	why              reason // why not, when not wanted
	lease            lease
	addresses        addresses
	fenceAttempt     fenceAttempt
	addressConflicts addressConflicts
	failed           lastErrors
	inspected        Inspected

	proposing bool          // a proposal is under way
	retryAt   time.Duration // when the next one may be made
	takeAt    time.Duration // when the group may be asked for
	failures  int           // attempts to hold the group that failed in a row
	reason    reason        // the rule that matched last
}

// New is a machine that has seen nothing yet. With an inheritance it begins as the holder
// that the former process was, until the inherited deadline or the first record, whichever
// says otherwise.
func New(cfg Config) *Machine {
	m := &Machine{facts: facts{cfg: cfg, fromName: cfg.Group, pulses: Pulses{}, born: -1}, want: true}
	if cfg.Protection == arbiter.ProtectVRRP {
		m.want, m.why = false, because(problem.ReasonVRRPBackup, "another VRRP router is active, or its adverts have not timed out yet")
	}
	if in := cfg.Inherited; in != nil {
		m.group, m.bound = arbiter.Group{Epoch: in.Epoch, Holder: cfg.Self, Addresses: in.Addresses}, in.Addresses
		m.lease.epoch, m.lease.until, m.boundTo = in.Epoch, in.Deadline, in.Deadline-cfg.Margin
		m.up, m.service = true, promoted
	} else if cfg.Abandoned > 0 {
		m.service, m.lease.epoch = unclean, cfg.Abandoned
	}
	m.addresses.note(&m.facts)
	return m
}

// Step takes an event at an instant and returns what to do, in order.
func (m *Machine) Step(now time.Duration, e Event) []Action {
	if m.born < 0 {
		m.born = now
	}
	m.now = now
	out := m.learn(now, e)
	m.selfGrant(now)
	m.addressConflicts.watch(now, m.up && now < m.boundTo, m.cfg.Jitter)
	for {
		a, why := m.decide(now)
		m.reason = why
		if a == nil {
			_, may := m.permit(now)
			m.noteStray(now, may)
			return out
		}
		if _, ok := a.(Propose); ok {
			m.proposing = true
		}
		out = append(out, a)
	}
}

// learn updates the facts.
func (m *Machine) learn(now time.Duration, e Event) []Action {
	switch e := e.(type) {
	case Seen:
		m.observe(now, e.Record)
	case Renewed:
		if now-max(m.agreedAt, m.born) > 2*RenewInterval(m.cfg.TTL) { // what others told us since may have waited here
			m.resumedAt = now
		}
		m.agreedAt = now
		m.observe(now, e.Record)
		m.renew(e.Sent, e.Record)
	case Promised:
		m.promised(now, e)
	case Wanted:
		m.want, m.why = e.Up, e.reason(m.cfg.Protection)
	case Foreign:
		m.addressConflicts.foreign = e.Until
	case Proposed:
		return m.proposed(now, e)
	case Fenced:
		m.afterFence(now, e)
	case Answered:
		if m.addressConflicts.answered(now, e.AddressConflict, m.bound) {
			return []Action{Defend{m.cfg.Group}}
		}
	case Insisted:
		m.addressConflicts.insisted = e.Until
	case Promoted:
		m.afterPromote(now, e)
	case Demoted:
		m.afterDemote(now, e)
	case Stopped:
		m.afterStop(now, e.Err)
	case Stuck:
		m.noteStuck(now, e.Process)
	case Bound:
		return m.afterBind(now, e)
	case Unbound:
		m.afterUnbind(now, e.Err)
	case Inspected:
		m.inspected = e
	case Served:
		m.runID = e.RunID
	case Replicating:
		m.failed.forgetPromotion(m.group.Epoch)
	case GivenBack:
		m.cfg.Left = slices.DeleteFunc(slices.Clone(m.cfg.Left), func(name string) bool { return name == e.Group })
	}
	return nil
}

// observe takes a newer record, and what became of the group by it.
func (m *Machine) observe(now time.Duration, r arbiter.Record) {
	if m.seen && r.Index <= m.rec.Index || m.cfg.Protection == arbiter.ProtectVRRP {
		return
	}
	first, before, was := !m.seen, m.rec, m.group
	m.facts.observe(now, r)
	if m.group.Epoch != was.Epoch || !m.mine() {
		m.lease.until = 0
	}
	if m.mine() {
		m.lease.epoch = m.group.Epoch
	}
	if m.group.Suspect != was.Suspect {
		m.fenceAttempt.retryAt, m.fenceAttempt.misses = 0, 0
	}
	switch {
	case !first:
		m.succeed(before.Groups[m.fromName], r.Groups[m.fromName])
	case m.cfg.Inherited == nil && m.follows():
		if m.service == demoted { // an abandoned one is being demoted already
			m.service = unclean
		}
		m.lease.abandon("solevip was restarted")
	}
	if m.group.Next != m.lease.refused {
		m.lease.refused = ""
	}
	m.addresses.note(&m.facts)
}

// follows reports whether a former process ran under this kernel and may have left the service up:
// nobody knows what became of it, so it is demoted, and what was held is given back. After an
// unfenced failover the ledger doesn't show that: it has cleared a suspect whose service still runs.
func (f *facts) follows() bool {
	group, former := f.from, f.rec.Nodes[f.cfg.Self.Node].Boot
	if slices.Contains(f.cfg.Left, f.fromName) {
		group = f.group
	}
	unfenced := arbiter.Unfenced(f.cfg.Protection, f.cfg.Accept) || group.Data.Unfenced == f.cfg.Self
	return group.Holder == f.cfg.Self || group.Suspect == f.cfg.Self ||
		unfenced && former.Kernel == f.cfg.Self.Kernel && !f.cfg.Demoted
}

// renew extends the lease by a committed renewal: only when we held this very epoch as of its
// commit, and counted from before it was sent.
func (m *Machine) renew(sent time.Duration, at arbiter.Record) {
	g := at.Groups[m.cfg.Group]
	if m.mine() && g.Holder == m.cfg.Self && g.Epoch == m.group.Epoch {
		m.lease.until = max(m.lease.until, sent+m.cfg.TTL)
		m.lease.byPromises = false
	}
	if !m.addresses.renewed {
		m.addresses.renewed = true
		m.addresses.note(&m.facts)
	}
}

// selfGrant stands in for the ledger in a group that has none: protection vrrp.
func (m *Machine) selfGrant(now time.Duration) {
	if m.cfg.Protection != arbiter.ProtectVRRP {
		return
	}
	if m.want && !m.mine() && !m.up && m.service == demoted && now >= m.takeAt {
		m.lease.epoch++
		m.group = arbiter.Group{Epoch: m.lease.epoch, Holder: m.cfg.Self}
	}
	m.lease.until = now + m.cfg.TTL
}

// Pauses between attempts, where nothing else says when to try again.
const (
	retryPause = 100 * time.Millisecond // a proposal without an answer, a failed netlink call
	firstPause = time.Second            // a failed hook or fence; doubled up to longPause
	longPause  = 30 * time.Second

	// DemotePause is how long it takes until a demote hook that failed is tried again.
	DemotePause = 5 * time.Second
)

func backoff(failures int) time.Duration {
	return min(longPause, firstPause<<min(max(failures-1, 0), 10))
}

// proposed takes the ledger's answer.
func (m *Machine) proposed(now time.Duration, e Proposed) []Action {
	m.proposing = false
	if e.Record.Index > 0 {
		m.observe(now, e.Record)
	}
	m.fenceAttempt.answered(e)
	if e.Err != nil {
		m.retryAt = now + retryPause
		return nil
	}
	switch c := e.Command.(type) {
	case arbiter.Take:
		m.renew(e.Sent, e.Record)
	case arbiter.Release:
		if !c.Dirty && c.Epoch == m.lease.epoch { // and not as the suspect of somebody else's epoch
			return []Action{Farewell{c.Epoch}}
		}
	}
	return nil
}

func (m *Machine) afterFence(now time.Duration, e Fenced) {
	if m.fenceAttempt.ifOff && !e.Off { // this is no failure: the real attempt follows after the wait
		m.fenceAttempt.running, m.fenceAttempt.calledOff, m.fenceAttempt.onlyReads = false, false, false
		m.cfg.Shared.refuteOff(e.Suspect.Node)
		return
	}
	if m.fenceAttempt.onlyReads && e.Commanded && !e.Off {
		m.cfg.Shared.noteVainCut(e.Suspect)
	}
	m.fenceAttempt.noteMiss(now, &m.facts, e)
	m.fenceAttempt.ended(now, e)
	if why := m.fenceAttempt.yields(now, &m.facts, e); why != "" {
		m.lease.leaving, m.trouble = m.lease.epoch, trouble{what: why}
		// Each of the others has its turn. If nobody takes the group, it is ours again by the next
		// attempt.
		m.takeAt = max(m.fenceAttempt.retryAt, now+time.Duration(len(m.cfg.Peers))*RenewInterval(m.cfg.TTL))
	}
}

func (m *Machine) afterPromote(now time.Duration, e Promoted) {
	switch _, interrupted := errors.AsType[problem.Interrupted](e.Err); {
	case e.Err == nil || m.cancelled:
	case interrupted: // only the release names it
		m.failed.start.newest, m.failed.start.epoch = e.failure(), m.lease.epoch
	default:
		m.failed.start.note(now, m.lease.epoch, e.failure())
	}
	m.cancelled = false
	if e.Err == nil {
		m.service = promoted
		return
	}
	m.service, m.lease.leaving, m.trouble = unclean, m.lease.epoch, e.trouble()
	m.fail(now)
}

func (m *Machine) afterDemote(now time.Duration, e Demoted) {
	err := e.Err
	if e.Kept {
		m.service, m.trouble = promoted, trouble{what: "the switchover to " + cmp.Or(m.group.Next, "another node") + " was cancelled: " + err.Error()}
		m.lease.stay(m.group.Next)
		return
	}
	if err == nil && e.Remains {
		m.service = remaining
		return
	}
	if err == nil {
		m.service = demoted
		if m.trouble.ofDemote {
			m.trouble = trouble{}
		}
		if m.failedDemote.Err != nil && m.failed.start.shown.IsZero() { // nothing speaks against this node now
			m.failures, m.takeAt = 0, 0
		}
		m.failedDemote, m.failed.demote = Demoted{}, lastError{}
		return
	}
	m.service, m.demoteAt, m.trouble = unclean, now+DemotePause, e.trouble()
	m.failedDemote = e
	m.failed.demote.note(now, m.lease.epoch, e.failure())
	m.fail(now)
}

// afterStop ends a demotion. The pause after a failed start counts from here, or a slow stop would
// use up the other members' turn.
func (m *Machine) afterStop(now time.Duration, err error) {
	m.afterDemote(now, Demoted{Err: err, Item: true})
	if m.failures > 0 {
		m.takeAt = now + backoff(m.failures)
	}
}

func (m *Machine) afterBind(now time.Duration, e Bound) []Action {
	m.binding = false
	if e.Err != nil {
		m.bindAt, m.trouble = now+retryPause, kernelTrouble(e.Err)
		m.binds++
		if m.binds >= maxBinds && now >= m.boundTo {
			m.lease.leaving = m.lease.epoch
			m.failed.start.note(now, m.lease.epoch, failureOf(problem.StepBind, e.Err))
			m.fail(now)
		}
		return nil
	}
	first := m.boundTo <= now
	m.failed.start, m.failed.forgotten = lastError{}, problem.Failure{}
	m.binds, m.failures, m.trouble, m.boundTo, m.bound = 0, 0, trouble{}, e.Permit.Until(), e.Permit.addresses
	if first && m.up && !m.unbinding {
		return []Action{Announce{e.Permit}}
	}
	return nil
}

func (m *Machine) afterUnbind(now time.Duration, err error) {
	m.unbinding = false
	if err != nil {
		m.unbindAt, m.trouble = now+retryPause, kernelTrouble(err)
		m.failed.unbind.note(now, m.lease.epoch, failureOf(problem.StepUnbind, err))
		return
	}
	m.failed.unbound()
	m.up, m.boundTo, m.bound = false, 0, ""
}

// maxBinds is how many binds may fail in a row, with the addresses down, before the group is given
// back.
const maxBinds = 5

// fail puts off the next attempt to get the group, so that another node comes first.
func (m *Machine) fail(now time.Duration) {
	m.failures++
	m.binds, m.takeAt = 0, now+backoff(m.failures)
}

// owns reports whether the newest epoch is ours and to be kept, and the lease that says so still
// runs.
func (m *Machine) owns(now time.Duration) bool {
	return m.want && m.mine() && m.lease.leaving != m.group.Epoch && now < m.lease.until-m.cfg.Margin
}

// mayPropose reports whether a proposal may be made: one at a time.
func (m *Machine) mayPropose(now time.Duration) bool { return !m.proposing && now >= m.retryAt }

// Wake is when the machine wants to be [Ticked] next, if nothing happens before.
func (m *Machine) Wake() (time.Duration, bool) {
	interval, silentAt := RenewInterval(m.cfg.TTL), m.silentAt()
	at := append(make([]time.Duration, 0, 32), // with room for the rest, it stays on the stack
		m.lease.until-m.cfg.Margin, silentAt, m.retryAt, m.takeAt, m.fenceAttempt.retryAt, m.bindAt, m.unbindAt, m.demoteAt, m.heldBack, m.addressConflicts.foreign,
		m.releasesUntil(), m.heardBy(), m.reconnectedBy(), m.powerOffBy, m.keptUntil(), m.forgottenUntil(),
	)
	if node := m.from.Suspect.Node; node != "" {
		at = append(at, m.expiresAt(node))
	}
	if m.cfg.Asks {
		at = append(at, m.addressConflicts.listensAt()...)
	}
	for i := range max(len(m.cfg.Outrank), len(m.cfg.Priority)-1) {
		turn := time.Duration(i+1) * interval
		if at = append(at, silentAt+turn); m.from.Holder.IsZero() {
			at = append(at, m.stillSince+turn)
		}
	}
	for _, p := range m.pulses {
		at = append(at, p.SilentAt(m.cfg.TTL, m.cfg.Margin))
	}
	if m.cfg.Protection == arbiter.ProtectVRRP {
		at = append(at[:0], m.takeAt, m.bindAt, m.unbindAt, m.demoteAt, m.nextRenewal(&m.cfg))
	}
	at = append(at, m.born+Takeover(m.cfg.TTL, m.cfg.Margin))
	if assumed, may := m.assumes(); may {
		at = append(at, assumed)
	}
	if detached, may := m.detaches(); may {
		at = append(at, detached)
	}
	if m.strays && m.cfg.Patience > 0 {
		at = append(at, m.strayAt+m.patience())
	}
	at = slices.DeleteFunc(at, func(t time.Duration) bool { return t <= m.now })
	if len(at) == 0 {
		return 0, false
	}
	return slices.Min(at), true
}
