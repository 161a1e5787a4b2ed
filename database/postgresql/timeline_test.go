package postgresql

import (
	"errors"
	"fmt"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/contract"
	"github.com/solevip/solevip/test/kit/tier"
)

// Two standbys are promoted to the same timeline, as after db accept-loss. A third member is on the
// lost one. Its receiver then connects by itself to the other, at the address that it knows.
func TestAConnectedStandbyOnALostTimeline(t *testing.T) {
	tier.Long(t)
	for name, samePosition := range map[string]bool{"same position": true, "different positions": false} {
		t.Run(name, func(t *testing.T) {
			a, lost := newServers(t)
			kept, third, link := newNode(t, "c"), newNode(t, "d"), contract.NewLink(t)
			route, err := link.Route(a.peer)
			must(t, errors.Join(err, kept.Start(kept.ctx(), database.Replica)))
			must(t, third.Start(third.ctx(), database.Replica))
			must(t, kept.Follow(kept.ctx(), route, false))
			a.do("INSERT INTO public.orders VALUES (0)")
			kept.awaitRow(0)
			lost.awaitRow(0)
			if !samePosition {
				link.SetLink(contract.LinkCut)
				a.do("INSERT INTO public.orders VALUES (1)")
			}
			must(t, a.Demote(a.ctx(), true))
			lost.takeOver()
			lost.do("INSERT INTO public.orders VALUES (2)")
			must(t, third.Follow(third.ctx(), lost.peer, false))
			third.awaitRow(2)
			must(t, lost.Kill(lost.ctx()))

			kept.takeOver()
			kept.do("INSERT INTO public.orders SELECT generate_series(3, 10000)")
			timeline := kept.get("left(pg_walfile_name(pg_current_wal_lsn()), 8)")
			history := "pg_read_file('pg_wal/" + timeline + ".history')"
			if same := kept.get(history) == third.get(history); same != samePosition {
				t.Fatalf("the histories are %q and %q", kept.get(history), third.get(history))
			}
			before := third.get("pg_last_wal_receive_lsn()")
			slot := third.get("current_setting('primary_slot_name')")
			kept.do("SELECT pg_create_physical_replication_slot('" + slot + "')")
			third.do(fmt.Sprintf("ALTER SYSTEM SET primary_conninfo = '%s'",
				third.get(fmt.Sprintf("replace(current_setting('primary_conninfo'), 'port=%d', 'port=%d')",
					lost.peer.Address.Port(), kept.peer.Address.Port()))), "SELECT pg_reload_conf()")
			third.await("it streams", func() bool { return third.get("pg_last_wal_receive_lsn()") != before })

			for range 2 {
				err := third.Follow(third.ctx(), kept.peer, false)
				if _, errant := errors.AsType[*database.Errant](err); !errant {
					t.Fatalf("Follow returns %v", err)
				}
			}
			third.await("its receiver has stopped", func() bool {
				return third.get("SELECT count(*) FROM pg_stat_wal_receiver") == "0"
			})
		})
	}
}

func (n *node) awaitRow(id int) {
	n.t.Helper()
	count := fmt.Sprint("SELECT count(*) FROM public.orders WHERE id = ", id)
	n.await("it has the row", func() bool { return n.get(count) == "1" })
}
