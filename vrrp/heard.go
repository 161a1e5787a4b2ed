package vrrp

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// heard is an ADVERTISEMENT that was received (RFC 9568 sections 6.4 and 7.1).
func (m *Machine) heard(e Heard) {
	if m.state == Init {
		m.owing = m.owing && e.Advert.Priority == PriorityReleased
		return
	}
	if !m.fit(e) {
		return
	}
	m.last, m.lastAt, m.anyone = e, m.now, true
	if m.state != Active {
		m.owing = m.owing && e.Advert.Priority == PriorityReleased
	}
	switch m.state {
	case Backup:
		m.heardInBackup(e)
	case Waiting:
		m.heardInWaiting(e)
	case Active:
		m.heardInActive(e)
	}
}

// heardInBackup is the last part of RFC 9568 section 6.4.2.
func (m *Machine) heardInBackup(e Heard) {
	switch {
	case e.Advert.Priority == PriorityReleased && m.cfg.Protected && m.asked && m.now < m.askedAt+m.cfg.Interval:
		m.due = min(m.due, m.askedAt+m.cfg.Interval) // it has been looked up a moment ago: a forger must not have it done all the time
	case e.Advert.Priority == PriorityReleased && m.cfg.Protected:
		m.ask(fmt.Sprintf("%v resigned (priority 0)", e.From))
	case e.Advert.Priority == PriorityReleased:
		m.arm(m.skew())
	case m.follows(e.Advert.Priority):
		m.why = activeRouter(e)
		m.adopt(e.Advert)
		m.arm(m.downInterval())
	}
	// Else it is discarded: the timer runs on, and then we preempt.
}

// heardInWaiting is as in Backup, for a wish that was not granted yet: an active router that we would
// follow ends it.
func (m *Machine) heardInWaiting(e Heard) {
	if e.Advert.Priority == PriorityReleased || !m.follows(e.Advert.Priority) {
		return
	}
	why := activeRouter(e)
	m.do(Unwant{why})
	m.adopt(e.Advert)
	m.backup(why)
}

// Outranked reports whether another active router comes before this one by its advert.
func (m *Machine) Outranked(e Heard) bool {
	p := e.Advert.Priority
	return p > m.priority || p == m.priority && e.From.Compare(m.cfg.Address) > 0
}

// heardInActive is the last part of RFC 9568 section 6.4.3. Order is policy: a protected holder
// is safe before anything else is looked at.
func (m *Machine) heardInActive(e Heard) {
	p := e.Advert.Priority
	higher := m.Outranked(e)
	switch {
	case p == PriorityReleased:
		m.unsure = false
		if m.answer() {
			m.arm(m.cfg.Interval)
		}
	case p == m.priority && e.From == m.cfg.Address:
		// To answer would be answered.
		m.alarm(twinRouter, e.From, "another router advertises with our address %v at our priority %d", e.From, p)
	case higher && m.cfg.Protected:
		m.alarm(foreignRouter, e.From, "%v advertises this group at priority %d while we hold it (at %d): ignored", e.From, p, m.priority)
	case higher || m.late():
		why := activeRouter(e)
		m.owing = false
		if !m.leaving {
			m.do(Unwant{why})
		}
		m.adopt(e.Advert)
		m.retreat(why)
	default:
		if m.cfg.Protected {
			m.alarm(foreignRouter, e.From, "%v advertises this group at priority %d while we hold it (at %d): answered", e.From, p, m.priority)
		}
		m.answer() // Adver_Timer runs on
	}
}

// answersPerInterval bounds the adverts that others can make us send: everybody hears each, and a flood of packets that
// want an answer must not become another one.
const answersPerInterval = 10

// answer is an advert at once, if the last answer isn't too fresh.
func (m *Machine) answer() bool {
	if m.answered && m.now < m.answeredAt+m.cfg.Interval/answersPerInterval {
		return false
	}
	m.answered, m.answeredAt = true, m.now
	m.send()
	return true
}

func activeRouter(e Heard) string {
	return fmt.Sprintf("%v is active at priority %d", e.From, e.Advert.Priority)
}

// follows reports whether an active router of that priority is let be: always in a protected
// group, else by Preempt_Mode (RFC 9568 section 6.4.2), and for a while by PreemptDelay. The owner of the
// addresses always preempts (section 6.1).
func (m *Machine) follows(priority uint8) bool {
	owner := m.priority == PriorityOwner
	if m.cfg.Protected || !m.cfg.Preempt && !owner || priority >= m.priority {
		m.lesser = false
		return true
	}
	if !m.lesser {
		m.lesser, m.since = true, m.now
	}
	return !owner && m.now < m.since+m.cfg.PreemptDelay
}

// adopt takes over the active router's interval (RFC 9568 section 6.4.2; version 2 has them all alike).
func (m *Machine) adopt(a Advert) {
	if m.cfg.Version == V3 {
		m.interval = a.Interval
	}
}

// complaint is what an alarm is about, so that it isn't repeated with every advert.
type complaint struct {
	kind kind
	from netip.Addr
}

type kind uint8

const (
	foreignRouter kind = iota
	twinRouter
	otherRouter
)

// problemOf has the code and the remedy of each kind.
var problemOf = [...]problem.Problem{
	foreignRouter: {Code: problem.ForeignRouter, Remedy: "find out which host that is"},
	twinRouter:    {Code: problem.TwinRouter},
	otherRouter:   {Code: problem.AdvertMisrouted},
}

const (
	alarmEvery = time.Minute
	alarmsKept = 16 // sources are anybody's to invent: more are not remembered, and not raised
)

func (m *Machine) alarm(k kind, from netip.Addr, format string, args ...any) {
	c := complaint{k, from}
	if at, ok := m.alarmed[c]; ok && m.now < at+alarmEvery {
		return
	}
	for old, at := range m.alarmed {
		if m.now >= at+alarmEvery {
			delete(m.alarmed, old)
		}
	}
	if len(m.alarmed) >= alarmsKept {
		return
	}
	m.alarmed[c] = m.now
	p := problemOf[k]
	p.Device, p.What = from.String(), fmt.Sprintf(format, args...)
	m.do(Alarm{Text: p.String(), Problem: p})
}
