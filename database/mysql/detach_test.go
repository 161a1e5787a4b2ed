package mysql

import (
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestDetachedServersAreOrdinary(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	a.detach(true)
	b.detach(false)
	must(t, <-a.order(1))
	b.await("it replicates", func() bool { return b.orders() == "1" })
	a.restartsAs(true)
	b.restartsAs(false)
	must(t, <-a.order(2))
	b.await("it replicates after a restart", func() bool { return b.orders() == "1,2" })
	if got := b.get("SELECT @@super_read_only"); got != "1" {
		t.Errorf("the replica has super_read_only = %s", got)
	}
}

func TestDetachResumesRestartedReplica(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "")
	a.detach(true)
	must(t, b.Kill(b.ctx))
	must(t, b.Start(b.ctx, database.Replica))
	must(t, <-a.order(1))
	b.detach(false)
	b.await("it replicates", func() bool { return b.orders() == "1" })
}

// detach does what db detach does. Afterwards nothing is left to do.
func (n *node) detach(primary bool) {
	n.t.Helper()
	steps, err := n.Detach(n.ctx, primary)
	must(n.t, err)
	for _, step := range steps {
		n.t.Log(step.Text)
		must(n.t, step.Do(n.ctx))
	}
	if again, err := n.Detach(n.ctx, primary); err != nil || len(again) > 0 {
		n.t.Fatalf("after the detach there is %v, %v", again, err)
	}
}

// restartsAs kills the server, and starts it as its unit does without solevip.
func (n *node) restartsAs(writable bool) {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx))
	must(n.t, tool.Control(n.ctx, n.o.Control, "start"))
	if s := n.check(); s.Writable != writable || s.Waits {
		n.t.Fatalf("%s after a restart: %+v", n.peer.Node, s)
	}
}
