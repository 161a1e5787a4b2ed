package proof

import (
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

func blockReplay(p *Pair) {
	r := &p.Standby
	r.ReplayBlocked, r.Unsure, r.Advancing, r.Applied = "a query", "a query", false, 80
}

func blockHeartbeat(p *Pair) {
	p.Primary.HasHeartbeat, p.Primary.HindranceCode, p.Primary.Hindrance = false, problem.WritesHeldUp, "a lock"
	p.Standby.Applied, p.Standby.Advancing, p.Standby.SmallBacklog = 100, false, true
}

func TestWhatPreventsAFailover(t *testing.T) {
	for name, row := range map[string]struct {
		first, then    func(*Pair)
		cause, warning problem.Code
	}{
		"a query blocks replay":        {blockReplay, func(*Pair) {}, "", problem.Behind},
		"replay is paused":             {blockReplay, func(p *Pair) { p.Standby.Applying, p.Standby.Unsure = false, "" }, "", problem.Behind},
		"an old, small backlog":        {blockReplay, func(p *Pair) { p.Standby.Applied, p.Standby.SmallBacklog = 1, true }, "", problem.Behind},
		"an old, large backlog":        {blockReplay, func(p *Pair) { p.Standby.Applied = 69 }, problem.Behind, ""},
		"blocked, and missing commits": {blockReplay, func(p *Pair) { p.Standby.Received = 80 }, problem.NotReceiving, ""},
		"blocked, and unable to fence": {blockReplay, func(p *Pair) { p.Standby.Obstacle = "no device" }, problem.FencePathBroken, ""},
		"blocked, and broken":          {blockReplay, func(p *Pair) { p.Standby.Breaks = "an error" }, problem.UnsafeSetting, ""},
		"stalled for no known cause":   {blockReplay, func(p *Pair) { p.Standby.ReplayBlocked, p.Standby.Unsure, p.Standby.SmallBacklog = "", "", true }, problem.Behind, ""},

		"a backup locks the primary":    {blockHeartbeat, func(*Pair) {}, "", ""},
		"other commits arrive":          {blockHeartbeat, func(p *Pair) { p.Primary.Committing, p.Standby.Fed = true, true }, "", ""},
		"other commits don't arrive":    {blockHeartbeat, func(p *Pair) { p.Primary.Committing = true }, problem.WritesHeldUp, ""},
		"the last heartbeat is missing": {blockHeartbeat, func(p *Pair) { p.Standby.Applied-- }, problem.WritesHeldUp, ""},
		"a large write is on its way":   {blockHeartbeat, func(p *Pair) { p.Standby.SmallBacklog, p.Primary.Sending = false, true }, "", ""},
		"its heartbeat has just ended":  {blockHeartbeat, func(p *Pair) { p.Primary.Sending, p.Primary.HasHeartbeat, p.Standby.Advancing = true, true, false }, "", ""},
		"replay stood still before it": {blockHeartbeat, func(p *Pair) {
			p.Primary.Sending, p.Standby.Advancing, p.Standby.Applied = true, false, p.Primary.Applied-2
		}, problem.WritesHeldUp, ""},
		"a large commit followed it": {blockHeartbeat, func(p *Pair) { p.Standby.SmallBacklog = false }, problem.WritesHeldUp, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, w := serving(), Watch{}
			row.first(&s.Pair)
			row.then(&s.Pair)
			c := s.seen()
			w.Note(0, c)
			if _, why := w.Successor(time.Minute, c); why.Code != row.cause || c.Warning().Code != row.warning {
				t.Errorf("the cause is %q (%v), and the warning %q", why.Code, why, c.Warning())
			}
			if c.ForMove("db2").Whole() {
				t.Error("a switchover is allowed")
			}
		})
	}
}

func TestNoOtherFaultIsExcused(t *testing.T) {
	for _, s := range scenarios {
		p := well()
		p.Standby.SmallBacklog = true
		if s.change(&p); judgeFailover(p) != Judge(p) {
			t.Errorf("%s: %+v", s.name, judgeFailover(p))
		}
	}
}
