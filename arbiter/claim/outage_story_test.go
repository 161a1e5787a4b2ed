package claim_test

import (
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// linkStage is a node's connection to the ledger in a story, with what its daemon keeps of it.
type linkStage struct {
	claim.Connection
	shared *claim.Shared
}

// aboutOutages are the verbs of stories in which nodes need time to reach the ledger. "reconnect 9s"
// comes first, and is what the backend says. "cut-off" is that it reached none of its servers.
// "reconnect-grace 30s" is the configuration's key. "reloaded" comes before the first beat.
// "reads-off a" is a report of that node's fence device. "seats a b -c" are the voters, of which c
// doesn't answer.
func (s *story) aboutOutages(w []string) (err error) {
	switch w[0] {
	case "reconnect":
		s.link = &linkStage{}
		s.link.Reconnect, err = time.ParseDuration(w[1])
	case "reconnect-grace":
		s.link.Grace, err = time.ParseDuration(w[1])
	case "reloaded":
		s.link.shared.Outage.Reloaded = true
	case "reads-off":
		s.link.shared.NoteOff(w[1], s.link.shared.Pulses[w[1]].Node.Renewals)
	case "seats":
		s.link.shared.Seats = nil
		for _, word := range w[1:] {
			node, gone := strings.CutPrefix(word, "-")
			s.link.shared.Seats = append(s.link.shared.Seats, arbiter.Seat{Name: node, Node: node, Reached: !gone})
		}
	case "cut-off":
		s.link.Losses++
	default:
		return errNoVerb
	}
	return err
}

// anew is what a new process shares among its machines.
func (l *linkStage) anew() *claim.Shared {
	if l == nil {
		return nil
	}
	l.shared = &claim.Shared{Pulses: claim.Pulses{}}
	return l.shared
}

// note reports the records, and the proposals that were agreed, as the daemon does.
func (l *linkStage) note(now time.Duration, e claim.Event) {
	if l == nil {
		return
	}
	switch e := e.(type) {
	case claim.Seen:
		l.shared.Pulses.Observe(now, e.Record)
	case claim.Renewed:
		l.shared.Pulses.Observe(now, e.Record)
		l.shared.Outage.Agreed(now, e.Sent, ttl, l.Connection)
	case claim.Proposed:
		l.shared.Pulses.Observe(now, e.Record)
		if e.Err == nil {
			l.shared.Outage.Agreed(now, e.Sent, ttl, l.Connection)
		}
	}
}

func (l *linkStage) outage() claim.Outage {
	if l == nil {
		return claim.Outage{}
	}
	return l.shared.Outage
}

func (l *linkStage) seats() []arbiter.Seat {
	if l == nil {
		return nil
	}
	return l.shared.Seats
}
