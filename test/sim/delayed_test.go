package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Stories of a member that replays with a delay.

const replayDelay = 2 * time.Minute

// delaying is a server's delay. It outlasts restarts and changes of the source.
type delaying struct {
	delay  time.Duration
	seenAt map[int]time.Duration // by place in the log
}

// applyDue commits what was received at least the delay ago.
func (s *Server) applyDue() {
	now, due := s.n.w.now, 0
	for i := range s.received {
		if _, seen := s.seenAt[len(s.log)+i]; !seen {
			s.seenAt[len(s.log)+i] = now
		}
		if due == i && now >= s.seenAt[len(s.log)+i]+s.delay {
			due++
		}
	}
	later := slices.Clone(s.received[due:])
	s.received = s.received[:due]
	s.applyAll()
	s.received = later
}

func (s *Server) showDelay(out *dbstate.State) {
	if s.delay > 0 && s.source != nil {
		out.Delay, out.Received = s.delay, fmt.Sprint(len(s.log)+len(s.received))
		delayed := dbstate.Problem{Code: problem.Behind, Text: "replay is delayed", Breaks: true}
		out.Problems = append(out.Problems, delayed)
	}
}

var withDelayedMember = threeMembers(goesAlone, withReaders, func(p *Plan) { p.Arbiter, p.Async = false, true })

var delayedStories = []story{
	{"it is healthy through a patch round", withDelayedMember, ofDelayed(delayedInPatchRound)},
	{"it is healthy through a failover", withDelayedMember, ofDelayed(delayedInFailover)},
	{"it stops receiving", withDelayedMember, ofDelayed(func(w *World, s *Server) {
		s.cutLink(time.Hour)
		w.warnsOf(s, problem.NotReceiving, time.Minute)
	})},
	{"it falls behind its delay", withDelayedMember, ofDelayed(func(w *World, s *Server) {
		s.seenAt[len(s.log)] = w.now + time.Hour
		w.warnsOf(s, problem.Behind, 2*time.Minute)
	})},
	{"it could be promoted", threeMembers(), ofTrio(func(t trio) {
		t.third.delaying = delaying{replayDelay, map[int]time.Duration{}}
		t.warnsOf(t.third, problem.Behind, time.Minute)
	})},
}

func TestDelayedStories(t *testing.T) { playAll(t, delayedStories, storySeeds(1)) }

// ofDelayed plays a story once the asynchronous member lags by its whole delay.
func ofDelayed(play func(*World, *Server)) func(*World) {
	return func(w *World) {
		w.settled()
		s := w.serverOf(w.distant(), "g1")
		s.delaying = delaying{replayDelay, map[int]time.Duration{}}
		w.staysHealthy(s, replayDelay+time.Minute)
		play(w, s)
	}
}

// warningsOf returns what any node says against a server.
func (w *World) warningsOf(s *Server) (all []api.Problem) {
	for _, status := range w.statuses() {
		all = append(all, status.Problems...)
	}
	return slices.DeleteFunc(all, func(p api.Problem) bool { return p.Node != s.n.name })
}

func (w *World) staysHealthy(s *Server, long time.Duration) {
	for end := w.now + long; w.Found == "" && w.now < end; {
		w.runTo(w.now + 5*time.Second)
		if found := w.warningsOf(s); len(found) > 0 || !s.connected() || s.n.answers("g2") {
			w.fail("delay", "%s has the problems %v; connected: %v; the readers are on %v",
				s.n.name, found, s.connected(), w.upOn("g2"))
		}
	}
}

func (w *World) warnsOf(s *Server, code problem.Code, within time.Duration) {
	w.runTo(w.now + within)
	if found := w.warningsOf(s); !slices.ContainsFunc(found, func(p api.Problem) bool { return p.Code == code }) {
		w.fail("delay", "%s has the problems %v, and not %s", s.n.name, found, code)
	}
}

func delayedInPatchRound(w *World, s *Server) {
	w.awaitsDrains(w.drainAll(func(c *drainClient) {
		c.n.stop()
		w.after(5*time.Second, func() { c.n.halt("operator restarts the machine") })
		w.after(20*time.Second, c.n.boot)
	})...)
	w.runTo(w.now + 10*time.Second)
	w.staysHealthy(s, replayDelay+time.Minute)
}

func delayedInFailover(w *World, s *Server) {
	primary, standby := w.settledPrimary(), w.standbyNode()
	primary.die("crashes")
	w.servesWithin(w.serverOf(standby, "g1"), tolerance)
	w.runTo(w.now + 20*time.Second)
	w.staysHealthy(s, replayDelay+time.Minute)
}

func (w *World) settledPrimary() *Server {
	return w.serverOf(w.machine(w.ledger.record.Groups["g1"].Holder), "g1")
}
