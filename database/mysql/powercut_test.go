package mysql

import (
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/unsynced"
)

// losePower restarts a standby that has an order in its relay log alone, and tears that.
func (n *node) losePower(primary *node, order int, fate unsynced.Fate) {
	n.t.Helper()
	n.t.Log(fate.Name)
	incarnation, log := n.check().RunID, n.get("SELECT @@relay_log_basename")
	former := n.host.Find()
	n.do("STOP REPLICA SQL_THREAD")
	must(n.t, <-primary.order(order))
	must(n.t, n.Kill(n.ctx))
	must(n.t, fate.Befall(log+".0*"))
	n.start()
	if n.check().RunID == incarnation {
		n.t.Error("the life outlasts the relay log")
	}
	must(n.t, n.db.with(n.ctx, func(_ session, f facts) error {
		if f.process = former; f.incarnation() == incarnation { // a reboot may bring the same process id at the same clock tick
			n.t.Error("only the process tells the lives apart")
		}
		return nil
	}))
}

// A replica doesn't sync its relay log with each event. After a power cut it is not counted on, and
// fetches what it lacks once more.
func TestStandbyWithTornRelayLogFollows(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	if b.get("SELECT @@sync_relay_log") == "1" {
		t.Error("the standby syncs each event that it receives")
	}
	var orders []string
	for id, fate := range unsynced.Fates {
		b.losePower(a, id, fate)
		orders = append(orders, strconv.Itoa(id))
		a.pairWith(b)
		b.await("it has all orders", func() bool { return b.orders() == strings.Join(orders, ",") })
	}
}

// The primary is gone for good as well, and a person accepts the loss.
func TestStandbyWithTornRelayLogIsPromoted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, fate := range unsynced.Fates {
		t.Run(fate.Name, func(t *testing.T) {
			a, b, _ := newPair(t, "")
			b.losePower(a, 1, fate)
			must(t, a.Kill(a.ctx))
			b.takeOver()
			must(t, <-b.order(2))
		})
	}
}
