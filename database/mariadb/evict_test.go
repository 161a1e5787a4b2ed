package mariadb

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// reload replaces the adapter, as a new daemon does.
func (n *node) reload(e dbstate.Expected) {
	n.Stop()
	s, err := New(*n.o)
	must(n.t, err)
	n.Server, n.upkeep = s, new(drivertest.Upkeep)
	n.Expect(e)
}

// copyFrom makes the server replicate from the primary, as an operator would by hand.
func (n *node) copyFrom(primary *node, user, acknowledges string) {
	n.do("STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = "+acknowledges,
		"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = "+primary.get("SELECT @@port")+", MASTER_USER = '"+user+
			"', MASTER_PASSWORD = '"+primary.get("SELECT password FROM solevip.account")+"', MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1", "START SLAVE")
}

func (n *node) readers() []reader {
	n.t.Helper()
	f, err := n.probe.db.readFacts(n.ctx())
	must(n.t, err)
	return f.readers()
}

func (n *node) awaitReaders(count int) (readers []reader) {
	n.t.Helper()
	n.await("all readers are connected", func() bool { readers = n.readers(); return len(readers) == count })
	return readers
}

// Other replicas can't acknowledge in the standby's place, and don't displace it. All of them are
// on the standby's machine, which the primary knows by name.
func TestOnlyTheStandbyAnswers(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b, c := newNode(t, "a", 1, "--skip-name-resolve=OFF"), newNode(t, "b", 2), newNode(t, "c", 3)
	for _, n := range []*node{a, b, c} {
		must(t, n.Start(n.ctx(), database.Replica))
	}
	a.do("DELETE FROM mysql.global_priv WHERE user = ''", "FLUSH PRIVILEGES")
	expected := dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}}
	a.Expect(expected)
	must(t, a.Promote(a.ctx(), false))
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	standby := a.awaitReaders(1)[0]
	if hosts := a.get("SELECT GROUP_CONCAT(host) FROM mysql.user WHERE user = '" + standby.user + "'"); hosts != "127.0.0.1" || standby.host != "localhost" {
		t.Errorf("the standby is %v; a copy of it could log in from %s", standby, hosts)
	}
	stays := func(what string, done func(dbstate.State) bool) {
		t.Helper()
		a.await(what, func() bool {
			state := a.check()
			if len(state.Answering) > 1 || !state.Waits || slices.ContainsFunc(state.Problems, func(p dbstate.Problem) bool { return p.Breaks }) {
				t.Fatalf("%s: %+v", what, state)
			}
			return done(state) && state.Unsure == "" && slices.Equal(state.Answering, []netip.Addr{b.peer.Address.Addr()})
		})
		if !slices.Contains(a.readers(), standby) {
			t.Fatalf("%s: the standby lost its connection", what)
		}
	}
	lockedOut := func(state dbstate.State) bool { return strings.Contains(text(state), "is locked out") }

	c.copyFrom(a, "solevip_replica", "OFF")
	a.awaitReaders(2)
	a.reload(expected)
	stays("a further replica", func(state dbstate.State) bool { return text(state) == "" })

	c.copyFrom(a, "solevip_replica", "ON")
	stays("a replica that acknowledges", lockedOut)
	a.reload(expected)
	stays("after a reload", lockedOut)
	c.await("it is refused", func() bool { return strings.Contains(text(c.check()), "I/O thread failed") })
	c.copyFrom(a, "solevip_replica", "OFF")
	_, remedy, _ := strings.Cut(a.problem("is locked out").Remedy, " on the primary: ")
	admin := a.client("root")
	for statement := range strings.SplitSeq(remedy, "; ") {
		_, err := admin.Exec(statement)
		must(t, err)
	}
	a.awaitReaders(2)

	c.copyFrom(a, standby.user, "ON")
	stays("a replica with the standby's account",
		func(state dbstate.State) bool { return strings.Contains(text(state), standby.user) })
	a.heartbeat(1)

	t.Log("the standby needs that account again; then the stranger can't be kept out, and is named")
	b.do("STOP SLAVE IO_THREAD")
	a.await("the stranger is listed", func() bool {
		state := a.check()
		return slices.Equal(state.Answering, []netip.Addr{netip.IPv4Unspecified()}) && state.Unsure != ""
	})
	c.do("STOP SLAVE")
	must(t, b.Follow(b.ctx(), a.peer, true))
	a.await("the standby is back",
		func() bool { state := a.check(); return state.Unsure == "" && len(state.Answering) == 1 })
}

func TestOnlyUpkeepEvictsAForeignReplica(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.Expect(dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}})
	c := newNode(t, "c", 3)
	must(t, c.Start(c.ctx(), database.Replica))
	a.do("GRANT REPLICATION SLAVE ON *.* TO other@'%' IDENTIFIED BY '" + a.get("SELECT password FROM solevip.account") + "'")
	c.copyFrom(a, "other", "ON")
	readers := a.awaitReaders(2)
	acks := func() (seen *dbstate.Acks) {
		a.await("a check reads the replicas", func() bool { seen = a.Server.Check(a.ctx()).Acks; return seen != nil })
		return seen
	}
	a.await("it acknowledges", func() bool { return acks().Foreign != "" })

	const written = "SELECT CONCAT(@@gtid_binlog_pos, MD5(GROUP_CONCAT(user, host, priv ORDER BY user, host))) FROM mysql.global_priv"
	before, note := a.get(written), filepath.Join(a.o.Data, indexNote)
	must(t, os.Remove(note))
	a.probe.schema.Expire()
	for range 5 {
		if seen := acks(); seen.Foreign == "" || !seen.Unidentified || seen.Evicted != 0 {
			t.Fatalf("with a foreign replica: %+v", seen)
		}
		a.tasks.lane.Wait(a.ctx())
		a.probe.reads.Wait(a.ctx())
	}
	if _, err := os.Stat(note); err == nil || a.get(written) != before || !slices.Equal(a.readers(), readers) {
		t.Fatal("a check has changed the server")
	}
	if _, err := a.CommitHeartbeat(a.ctx(), dbstate.Heartbeat{Data: "shop"}); !errors.Is(err, database.ErrUnconfirmed) {
		t.Errorf("a heartbeat with a foreign replica: %v", err)
	}
	if err := a.Upkeep(a.ctx(), dbstate.Confirm); !errors.Is(err, errUnidentified) {
		t.Errorf("a confirmation with a foreign replica: %v", err)
	}

	must(t, a.Upkeep(a.ctx(), dbstate.Evict))
	if left := a.readers(); len(left) != 1 || left[0].user == "other" || !slices.Contains(readers, left[0]) {
		t.Errorf("of the readers %v, %v are left", readers, left)
	}
	if seen := acks(); seen.Foreign != "" || seen.Unidentified || seen.Evicted == 0 {
		t.Errorf("after the eviction: %+v", seen)
	}
	must(t, a.Upkeep(a.ctx(), dbstate.Confirm))
	a.heartbeat(1)
	must(t, a.Upkeep(a.ctx(), dbstate.RecordEvents))
	if a.probe.data.index() != a.get("SELECT @@log_bin_index") {
		t.Error("the log's location is not recorded")
	}
	if err := b.Upkeep(b.ctx(), dbstate.RecordEvents); !errors.Is(err, errNotPrimary) {
		t.Errorf("a task on a replica: %v", err)
	}
	if err := a.Upkeep(a.ctx(), dbstate.CancelWaits); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a task of PostgreSQL: %v", err)
	}
}
