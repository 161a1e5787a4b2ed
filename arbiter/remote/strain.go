package remote

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
)

// strain is what the arbiter that is asked said last about its load.
func (l *Ledger) strain() wire.Strain {
	to, _ := l.route()
	if to == nil {
		return wire.Calm
	}
	_, strain := to.link.Heard()
	return strain
}

// crowded reports whether the arbiter that is asked has many guests.
func (l *Ledger) crowded() bool {
	to, _ := l.route()
	return to != nil && to.view().beacon.Every > 0
}

// RenewalTimeout is how long to wait for the answer to a renewal. Crowded arbiters get half the
// ttl: when they are slow, a renewal that is given up and sent again makes them slower.
func (l *Ledger) RenewalTimeout() time.Duration {
	if l.crowded() {
		return l.o.TTL / 2
	}
	return l.o.TTL / 4
}

// affordable is how long a request may go unanswered before another arbiter is asked.
func (l *Ledger) affordable(seen arbiter.Record, isRenewal bool) time.Duration {
	const relaying = 750 * time.Millisecond // for a beat by way of another arbiter, with the margin
	switch ttl, left := l.o.TTL, l.leaseLeft(seen); {
	case seen.Nodes[l.o.Node].Watchdog.Armed():
		return 0
	case l.strain() == wire.Overloaded && l.wasSlow(): // it would be slower by way of another one
		return ttl
	case left > 0 && isRenewal:
		return max(ttl/3, left-max(ttl/4, relaying))
	case left > 0 || !isRenewal:
		return ttl / 3
	default:
		return ttl
	}
}

// wasSlow reports whether the last beat took long, or was turned away. The strain outlasts its cause.
func (l *Ledger) wasSlow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pace.took > l.o.TTL/30
}

// involved reports whether this node holds a group or is a suspect. Its silence can get it fenced.
func (l *Ledger) involved(seen arbiter.Record) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := &l.pace; p.involvedAt != seen.Index { // it looks at all groups, and each of them asks
		p.involved, p.involvedAt = seen.Involves(seen.Nodes[l.o.Node].Boot), seen.Index
	}
	return l.pace.involved
}

// leaseLeft is positive while this node may have a lease to lose.
func (l *Ledger) leaseLeft(seen arbiter.Record) time.Duration {
	if !l.involved(seen) {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.o.TTL - time.Since(l.pace.granted)
}

// pace is when this node may ask overloaded arbiters again.
type pace struct {
	renewed    time.Time     // when the last agreed renewal was sent
	took       time.Duration // until its answer; a ttl once a later command was turned away
	granted    time.Time     // the same, with takes and registrations; at first the start, as a lease may be inherited
	renewalsAt time.Time     // when the next renewal may be sent, after one was turned away
	othersAt   time.Time     // the same for other commands
	misses     int           // since the last command that was agreed
	told       time.Time     // the end of the pauses that the leader asked for, and so excuses
	term       uint64        // of the newest leader

	involved   bool
	involvedAt uint64 // the index of the record that says so
}

// reroute ends the pauses for an arbiter that may have time. One that a leader asked for lasts as long
// as its term: all nodes look for another way to it when it is slowest.
func (p *pace) reroute(other bool, term uint64) {
	if term > p.term {
		p.told = time.Time{}
	}
	for _, due := range []*time.Time{&p.renewalsAt, &p.othersAt} {
		if (other || term > p.term) && due.After(p.told) {
			*due = p.told
		}
	}
	p.term = max(p.term, term)
}

// spare holds a command back while the arbiters are overloaded. A renewal waits until half a ttl
// after the last one that they agreed. That halves their load, and the lease is still renewed in
// time. A node whose watchdog is armed never waits: a late renewal would reset it.
func (l *Ledger) spare(ctx context.Context, seen arbiter.Record, isRenewal bool) error {
	l.mu.Lock()
	p, reign := l.pace, l.reign
	l.mu.Unlock()
	due := p.othersAt
	if isRenewal {
		due = p.renewalsAt
	}
	if half := p.renewed.Add(l.o.TTL / 2); isRenewal && half.After(due) && l.strain() == wire.Overloaded {
		due = half
	}
	if !time.Now().Before(due) || seen.Nodes[l.o.Node].Watchdog.Armed() {
		return nil
	}
	// It is not sent after the pause: its grant would count from before, and it would have no time
	// left for the answer. The daemon proposes another one.
	pause := time.Until(due)
	if !isRenewal {
		pause = min(pause, l.o.TTL/4) // a beat that is agreed meanwhile ends the backing off
	}
	wire.Pause(ctx, reign.Done(), pause)
	return fmt.Errorf("%w: the arbiters are overloaded, so this node sends fewer requests", arbiter.ErrNotProposed)
}

// backOff follows a command that crowded arbiters turned away or didn't answer. A node without a
// lease leaves their time to those with one, for longer each time. One whose lease has ended is back
// before they let another node take its group.
func (l *Ledger) backOff(seen arbiter.Record, isRenewal bool, err error) {
	involved, turnedAway := l.involved(seen), wire.TurnedAway(err)
	hurries := l.leaseLeft(seen) > 0 || involved && !turnedAway && l.strain() != wire.Overloaded
	l.mu.Lock()
	defer l.mu.Unlock()
	if turnedAway {
		l.pace.took = l.o.TTL
	}
	if hurries {
		return
	}
	due := &l.pace.othersAt
	if isRenewal {
		due = &l.pace.renewalsAt
	}
	if time.Now().Before(*due) {
		return // many groups missed together
	}
	pause := l.o.TTL / 2 << min(l.pace.misses, 2)
	if involved {
		pause = wire.ComeBack / 2
	}
	said, _ := errors.AsType[*wire.Error](err)
	told := turnedAway && said.Pause > 0 // a follower names none
	if told {
		pause = max(pause, min(said.Pause, wire.LongestAbsence)/2)
	}
	if *due = time.Now().Add(pause + rand.N(pause)); told && due.After(l.pace.told) {
		l.pace.told = *due
	}
	l.pace.misses++
}

// noteRefused follows a command that the ledger refused. A standby that was turned away hears no
// beats, so it suspects its holder once a ttl. One take in vain is enough for each pause.
func (l *Ledger) noteRefused(r arbiter.Record, cmd arbiter.Command) {
	if _, take := cmd.(arbiter.Take); !take || l.involved(r) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pace.renewalsAt.After(l.pace.othersAt) {
		l.pace.othersAt = l.pace.renewalsAt
	}
}

// noteAgreed ends all backing off: a group that was taken needs its beats.
func (l *Ledger) noteAgreed(cmd arbiter.Command, sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pace.renewalsAt, l.pace.othersAt, l.pace.told, l.pace.misses = time.Time{}, time.Time{}, time.Time{}, 0
	switch cmd.(type) {
	case arbiter.Renew:
		l.pace.renewed, l.pace.granted, l.pace.took = sent, sent, time.Since(sent)
	case arbiter.Take, arbiter.Register:
		l.pace.granted = sent
	}
}

// strainProblems say what each level means for this cluster.
var strainProblems = map[wire.Strain]problem.Problem{
	wire.Busy: problem.NewArbitersOverloaded(
		"the arbiters are at their capacity, so a failover can take a quarter of the ttl longer"),
	wire.Overloaded: problem.NewArbitersOverloaded(
		"the arbiters are overloaded, so leases are renewed half as often and may expire during a leader election"),
}
