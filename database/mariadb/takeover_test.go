//go:build linux

package mariadb

import (
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/tier"
)

// TestTakeOver: the writer dies under load, the partner opens with all that was acknowledged, and
// the old writer comes back as its partner.
func TestTakeOver(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	orders := a.shop(5)
	orders.more(100)
	must(t, a.Kill(a.ctx()))
	state, err := b.Complete(b.ctx())
	must(t, err)
	if state.Writable || state.Connected || !state.Applying {
		t.Errorf("%+v", state)
	}
	must(t, b.Open(b.ctx(), false))
	b.has(orders)

	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.Pair(b.ctx(), a.peer))
	orders = b.shop(5)
	orders.more(100)
	began := time.Now()
	must(t, b.Close(b.ctx(), false))
	closed := time.Now()
	_, err = a.Complete(a.ctx())
	must(t, err)
	complete := time.Now()
	must(t, a.Open(a.ctx(), false))
	t.Logf("closed in %v, complete in %v, open in %v", closed.Sub(began), complete.Sub(closed), time.Since(complete))
	a.has(orders)
	must(t, b.Follow(b.ctx(), a.peer, true))
}
