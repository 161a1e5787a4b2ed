package postgresql

import (
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestDetachedServersAreOrdinary(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.detach(true)
	a.do("CREATE TABLE public.later ()") // no standby receives now
	b.detach(false)
	if b.check().Acknowledges {
		t.Error("the replica still connects as the standby")
	}
	a.restartsAs(true)
	b.restartsAs(false)
	b.await("it replicates", func() bool { return b.get("SELECT count(*) FROM pg_class WHERE relname = 'later'") == "1" })
	if slots := a.slots() + b.slots(); slots != "" {
		t.Errorf("slots are left: %s", slots)
	}
}

func TestADetachPromotesAReadOnlyPrimary(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	must(t, a.Start(a.ctx(), database.Primary))
	a.detach(true)
	a.restartsAs(true)
}

// detach does what db detach does. Afterwards nothing is left to do.
func (n *node) detach(primary bool) {
	n.t.Helper()
	steps, err := n.Detach(n.ctx(), primary)
	must(n.t, err)
	for _, step := range steps {
		n.t.Log(step.Text)
		n.delaySignals()
		must(n.t, step.Do(n.ctx()))
	}
	if again, err := n.Detach(n.ctx(), primary); err != nil || len(again) > 0 {
		n.t.Fatalf("after the detach there is %v, %v", again, err)
	}
}

// restartsAs kills the server, and starts it as its unit does without solevip.
func (n *node) restartsAs(writable bool) {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx()))
	must(n.t, tool.Control(n.ctx(), n.pg.o.Control, "start"))
	if s := n.check(); s.Writable != writable || s.Waits {
		n.t.Fatalf("%s after a restart: %+v", n.peer.Node, s)
	}
}
