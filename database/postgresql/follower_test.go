package postgresql

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// A busy checkpointer delays a promotion for alone_after at most. Once commits wait, the first standby
// is added without the checkpointer.
func TestAPromotionThatWaitsNeedsTheCheckpointerOnce(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	must(t, a.Demote(a.ctx(), true))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	checkpointer := b.child("checkpointer")
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	b.Expect(dbstate.Expected{AloneAfter: time.Second})
	if err := b.Promote(b.ctx(), true); !errors.Is(err, database.ErrNotInForce) {
		t.Errorf("the promotion ended with %v", err)
	}
	must(t, checkpointer.Signal(syscall.SIGCONT))
	if s := b.check(); !s.Up || s.Writable {
		t.Fatalf("after that promotion: %+v", s)
	}
	b.Expect(dbstate.Expected{})
	must(t, b.Promote(b.ctx(), true))
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	must(t, b.EnableSync(b.ctx(), a.peer))
	must(t, checkpointer.Signal(syscall.SIGCONT))
	if s := b.check(); !s.Waits || len(s.Answering) != 1 {
		t.Errorf("with its standby: %+v", s)
	}
}
