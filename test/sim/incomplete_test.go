package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// Stories about a replica that is known to lack a commit, although it replicates and has every
// heartbeat. No operator rebuilds it until the story ends.

// incompleteCopy is such a copy. A rebuild gives its server another one.
type incompleteCopy struct {
	server   *Server
	id       string
	reported time.Duration // when the ledger first had that report; 0 until then
}

// skipCommit takes the newest acknowledged row from a replica, and waits until it reports that.
func (t trio) skipCommit(s *Server) bool {
	s.note("has skipped a commit")
	id := t.d.acknowledged[len(t.d.acknowledged)-1]
	s.skipped, t.d.spoiled = append(s.skipped, id), true
	t.d.excused[id]++ // until everybody can know
	t.audit.incomplete = &incompleteCopy{server: s, id: s.copy}
	reported := t.reach("the gap is reported", func() bool { return t.audit.incomplete.reported != 0 })
	t.runTo(t.now + reportTime)
	t.d.excused[id]--
	return reported
}

// showSkippedCommit adds the driver's problem, which lasts as long as the copy.
func (s *Server) showSkippedCommit(state *dbstate.State) {
	if c := s.n.w.audit.incomplete; c != nil && c.server == s && c.id == s.copy {
		state.Problems = append(state.Problems, dbstate.Problem{Text: "a commit was skipped", Breaks: true, Gap: true})
	}
}

// reportTime is how long the primary may take to act on a replica's report.
const reportTime = 2 * time.Second

// passesOverIncomplete checks that the copy gets no role, and is offered none, once it is reported.
func (a *Audit) passesOverIncomplete(after arbiter.Record) {
	c := a.incomplete
	if c == nil || c.id != c.server.copy {
		return
	}
	name, group := c.server.n.name, c.server.data.group
	facts := func(node string) proof.Facts {
		served, _ := after.Nodes[node].Server(group)
		f, _ := proof.Parse(served.Facts)
		return f
	}
	data := after.Groups[group].Data
	switch primary := facts(data.Primary); {
	case c.reported == 0 && facts(name).Gap:
		c.reported = a.w.now
	case c.reported == 0 || a.w.now < c.reported+reportTime:
	case data.Primary == name || data.Standby == name:
		a.w.fail("G7", "%s lacks a commit, and the ledger has %+v", name, data)
	case primary.Spare == name || primary.Nominee == name:
		a.w.fail("G7", "%s lacks a commit, and %s offers it as a standby", name, data.Primary)
	}
}

func incompleteThird(play func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		if t.skipCommit(t.third) {
			play(t)
			t.recovers()
		}
	})
}

var (
	incompleteIsWanted = incompleteThird(func(t trio) {
		t.primary.n.operate(func(ctx context.Context, p *Process) error {
			_, _ = p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", To: t.third.n.name})
			return nil
		})
		t.undisturbed(t.primary, 5*time.Second)
		t.retireStandby()
		t.undisturbed(t.primary, 20*time.Second)
	})
	incompleteReboots = incompleteThird(func(t trio) {
		t.third.n.halt("machine crashes")
		t.runTo(t.now + time.Second)
		t.third.n.boot()
		t.third.n.start()
		t.retireStandby()
		t.undisturbed(t.primary, 20*time.Second)
	})
	incompleteIsLeft = incompleteThird(func(t trio) {
		t.former.n.halt("machine crashes")
		t.runTo(t.now + 15*time.Second)
	})
	incompleteStandby = ofTrio(func(t trio) {
		if t.skipCommit(t.former) && t.becomesStandby(t.third) {
			t.primary.n.halt("machine crashes")
			t.servesWithin(t.third, tolerance)
			t.recovers()
		}
	})
)

func TestIncompleteCopies(t *testing.T) {
	playAll(t, []story{
		{"a switchover and a planned replacement want it", threeMembers(), incompleteIsWanted},
		{"it reboots", threeMembers(), incompleteReboots},
		{"it is the only replica left", threeMembers(), incompleteIsLeft},
		{"it is the standby", threeMembers(), incompleteStandby},
	}, storySeeds(2))
}
