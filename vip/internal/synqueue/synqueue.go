// Package synqueue decides when the connection attempts that wait in a planned move reach the server:
// oldest first, and only as many as the server has places for. It sends nothing, and reads no clock.
package synqueue

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/network/screen"
)

const (
	// capacity limits the attempts. The clients of further ones repeat their SYNs.
	capacity = 1 << 14
	// repeatTime is how long a client may take to repeat its SYN. TCP does that after 1, 3 and 7 s.
	repeatTime = 4500 * time.Millisecond
	// settleTime is how long new attempts are still counted after the server was last full.
	settleTime = time.Second
	// patience is how long an attempt waits while no place gets free. After that the server decides.
	patience = 5 * time.Second
	// longest limits a release, because the server may be full for other reasons.
	longest = 30 * time.Second
	// flightTime is how long after its delivery a repetition of a SYN may still be on its way.
	flightTime = 500 * time.Millisecond
)

// ID names one connection attempt. Its repetitions have the same ID.
type ID struct {
	From, To netip.AddrPort
	Sequence uint32
}

type attempt struct {
	syn   screen.Request
	state state
	since time.Duration // it has been in that state
}

type state int

const (
	expected state = iota // it has waited at another node, and has yet to arrive here
	held
	delivered
)

// Queue has the attempts at one port. The zero value holds all attempts until [Queue.Release].
type Queue struct {
	waiting []*attempt // expected or held; oldest first
	byID    map[ID]*attempt

	releasing     bool
	released      time.Duration // when the release began
	advanced      time.Duration // when an attempt last got a place
	settled       time.Duration // when it may end
	undeliverable bool
}

// Expect keeps the place in the order for an attempt that has waited elsewhere.
func (q *Queue) Expect(id ID) { q.find(id) }

// find adds an attempt that is unknown. It returns nil if the queue is full.
func (q *Queue) find(id ID) *attempt {
	if q.byID == nil {
		q.byID = map[ID]*attempt{}
	}
	if q.byID[id] == nil && len(q.byID) < capacity {
		q.byID[id] = &attempt{}
		q.waiting = append(q.waiting, q.byID[id])
	}
	return q.byID[id]
}

// Add takes a SYN that the guard has stopped.
func (q *Queue) Add(now time.Duration, syn screen.Request) {
	switch a := q.find(ID{syn.From, syn.To, syn.Sequence}); {
	case a == nil:
	case a.state == expected:
		*a = attempt{syn, held, now}
	case a.state == held:
		a.syn = syn
	case now-a.since > flightTime: // the server has not answered the copy, so only the client's own SYN helps
		q.undeliverable = true
	}
}

// Has reports whether an attempt's SYN is held, or has been delivered.
func (q *Queue) Has(id ID) bool { return q.byID[id] != nil && q.byID[id].state != expected }

// Release lets [Queue.Take] return attempts.
func (q *Queue) Release(now time.Duration) {
	if !q.releasing {
		q.releasing, q.released, q.advanced, q.settled = true, now, now, now
	}
}

// Hold undoes [Queue.Release].
func (q *Queue) Hold() { q.releasing = false }

// IsDue reports whether attempts are waiting only for places.
func (q *Queue) IsDue() bool { return q.releasing && q.any(held) }

func (q *Queue) any(s state) bool {
	return slices.ContainsFunc(q.waiting, func(a *attempt) bool { return a.state == s })
}

// Take returns the SYNs to deliver to a server with so many free places.
func (q *Queue) Take(now time.Duration, free int) (due []screen.Request) {
	if !q.releasing {
		return nil
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(a *attempt) bool {
		if a.state != held {
			return false
		}
		if len(due) < free {
			q.advanced = now
		} else if now-max(a.since, q.advanced) < patience {
			q.settled = now + settleTime
			return false
		}
		due = append(due, a.syn)
		*a = attempt{state: delivered, since: now}
		return true
	})
	return due
}

// IsOver reports whether the guard should stop no more SYNs. The caller then delivers all that are left.
func (q *Queue) IsOver(now time.Duration) bool {
	switch {
	case !q.releasing:
		return false
	case q.undeliverable || len(q.byID) == capacity || now-q.released >= longest:
		return true
	}
	return now >= q.settled && !q.any(held) && (!q.any(expected) || now-q.released >= repeatTime)
}
