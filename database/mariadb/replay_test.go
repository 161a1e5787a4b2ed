package mariadb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/unsynced"
)

// createCounter makes a table whose value shows a transaction that was applied twice, or not at all.
var createCounter = []string{
	"CREATE TABLE shop.counter (id INT PRIMARY KEY, n INT)", "INSERT INTO shop.counter VALUES (1, 0)",
}

// count commits so many transactions that each add 1.
func (n *node) count(times int) {
	n.t.Helper()
	for range times {
		n.do("SET binlog_format = STATEMENT", "UPDATE shop.counter SET n = n + 1")
	}
}

// pauseReplay makes sure that the standby has only in its relay log what the primary commits next.
func pauseReplay(primary, standby *node) {
	primary.t.Helper()
	primary.do(createCounter...)
	standby.await("it has applied everything", func() bool {
		return standby.get("SELECT @@gtid_slave_pos") == primary.get("SELECT @@gtid_binlog_pos")
	})
	standby.do("STOP SLAVE SQL_THREAD")
}

func (n *node) crashAndStart(role database.Role) {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx()))
	must(n.t, n.Start(n.ctx(), role))
}

// promoteAndCount promotes a server, and returns its counter.
func (n *node) promoteAndCount() string {
	n.t.Helper()
	_, err := n.CatchUp(n.ctx())
	must(n.t, err)
	must(n.t, n.Promote(n.ctx(), false))
	return n.get("SELECT n FROM shop.counter")
}

// listsAlike compares the two readers of a relay log. The server's is for encrypted logs.
func (n *node) listsAlike() {
	n.t.Helper()
	must(n.t, n.probe.db.withFacts(n.ctx(), func(c *session, f facts) error {
		paths, err := logfile.Index(n.probe.relayIndex(f), n.o.Data)
		must(n.t, err)
		var read, listed []string
		must(n.t, logfile.ReadRelay(n.ctx(), n.o.Data, paths, nil, func(t logfile.Received) {
			read = append(read, fmt.Sprint(gtidOf(t.Transaction), t.Offset, t.LastOffset))
		}))
		var open logfile.Mark
		var head logfile.Transaction
		for _, path := range paths {
			must(n.t, c.listRelayLog(n.ctx(), path, func(m logfile.Mark, t logfile.Transaction) {
				if m == logfile.Begin || m == logfile.BeginStandalone {
					open, head = m, t
				} else if m == logfile.Commit || m == logfile.Statement && open == logfile.BeginStandalone {
					listed = append(listed, fmt.Sprint(gtidOf(head), head.Offset, t.Offset))
				}
			}))
		}
		if len(read) == 0 || !slices.Equal(read, listed) {
			n.t.Errorf("the files have %q, and the server lists %q", read, listed)
		}
		return nil
	}))
}

func TestReceivedCommitsSurviveRestarts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, options := range map[string][]string{
		"defaults":           nil,
		"small files":        {"--max-relay-log-size=4096", "--slave-parallel-threads=4", "--log-bin-compress"},
		"relay_log_recovery": {"--relay-log-recovery", "--binlog-checksum=NONE"},
	} {
		t.Run(name, func(t *testing.T) {
			if options != nil {
				tier.Long(t)
			}
			a, b := newPair(t, options...)
			pauseReplay(a, b)
			runID := b.check().RunID
			a.count(20)
			a.do("CREATE TABLE shop.notes (id INT) ENGINE = MyISAM", "INSERT INTO shop.notes VALUES (1)",
				"XA START 'x'", "UPDATE shop.counter SET n = n + 1", "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'")
			must(t, a.Kill(a.ctx()))

			b.crashAndStart(database.Replica)
			if err := b.Follow(b.ctx(), a.peer, true); err == nil {
				t.Error("it follows a primary that is down")
			}
			must(t, b.host.Stop(b.ctx()))
			must(t, b.Start(b.ctx(), database.Replica))
			b.crashAndStart(database.Primary) // db accept-loss has named it
			b.listsAlike()
			workers := b.get("SELECT @@slave_parallel_threads")
			state, err := b.CatchUp(b.ctx())
			must(t, err)
			if state.RunID == runID {
				t.Error("a restarted standby may take over unasked")
			}
			if n := b.promoteAndCount(); n != "21" || b.get("SELECT COUNT(*) FROM shop.notes") != "1" {
				t.Errorf("it has applied %s of 21 updates, or not one note", n)
			}
			if now := b.get("SELECT @@slave_parallel_threads"); now != workers {
				t.Errorf("slave_parallel_threads was %s, and is %s", workers, now)
			}
		})
	}
}

func TestInterruptedReplayAppliesEachCommitOnce(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	pauseReplay(a, b)
	for i := range 3 {
		a.count(5)
		a.do(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'a')", i))
	}
	a.count(5)
	must(t, a.Kill(a.ctx()))
	b.crashAndStart(database.Replica)
	for i := range 3 { // a prepared transaction blocks the applier, and has no session to end
		holder := b.client("root")
		for _, statement := range []string{"SET tx_read_only = 0, sql_log_bin = 0", "XA START '#'",
			"INSERT INTO shop.orders VALUES (#, 'b')", "XA END '#'", "XA PREPARE '#'"} {
			_, err := holder.Exec(strings.ReplaceAll(statement, "#", fmt.Sprint(i)))
			must(t, err)
		}
		must(t, holder.Close())
	}
	for i, interrupt := range []func(cancel func()){
		func(func()) { must(t, b.Kill(b.ctx())) },
		func(cancel func()) { cancel() }, // as when the daemon exits
		func(func()) { must(t, b.Kill(b.ctx())) },
	} {
		ctx, cancel := context.WithCancel(b.ctx())
		done := make(chan error, 1)
		go func() { _, err := b.CatchUp(ctx); done <- err }()
		b.await("the applier is blocked", func() bool {
			return b.get("SELECT n FROM shop.counter") == fmt.Sprint(5*i+5)
		})
		interrupt(cancel)
		if <-done == nil {
			t.Fatal("the interrupted replay succeeds")
		}
		cancel()
		must(t, b.Start(b.ctx(), database.Primary))
		b.do("SET sql_log_bin = 0", fmt.Sprintf("XA ROLLBACK '%d'", i), "SET sql_log_bin = 1")
	}
	if n := b.promoteAndCount(); n != "20" {
		t.Errorf("it has applied %s of 20 updates", n)
	}
}

// Only a torn relay log may cost commits, and only those in its torn part.
func TestReplayAfterPowerCut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	stale := unsynced.Fate{Name: "it names a purged log", Left: func(whole []byte) []byte {
		return []byte(strings.Replace(string(whole), "bin.0", "bin.9", 1))
	}}
	for file, fates := range map[string][]unsynced.Fate{
		relayLogs: unsynced.Fates, sourceFile: unsynced.Fates,
		positionFile: append([]unsynced.Fate{stale}, unsynced.Fates...),
	} {
		for _, fate := range fates {
			t.Run(file+" "+fate.Name, func(t *testing.T) {
				a, b := newPair(t, "--slave-parallel-threads=4", "--relay-log=relay-bin")
				pauseReplay(a, b)
				a.count(10)
				b.do("FLUSH RELAY LOGS")
				a.count(10)
				must(t, errors.Join(a.Kill(a.ctx()), b.Kill(b.ctx()), fate.Befall(b.dir+"/data/"+file)))
				must(t, b.Start(b.ctx(), database.Replica))
				least, most := "20", "20"
				if file == relayLogs {
					left := map[string][2]string{
						"its end is missing": {"19", "19"}, "its end is zeros": {"13", "15"}, "it is empty": {"10", "10"},
					}
					least, most = left[fate.Name][0], left[fate.Name][1]
				}
				if n := b.promoteAndCount(); len(n) != 2 || n < least || n > most {
					t.Errorf("it has applied %s updates, not %s to %s", n, least, most)
				}
			})
		}
	}
}

// After a restart, the first use of a MEMORY table or an ANALYZE takes the next GTID's number.
func TestReplayPassesHarmlessTransaction(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	pauseReplay(a, b)
	a.count(5)
	must(t, a.Kill(a.ctx()))
	b.crashAndStart(database.Replica)
	b.do("ANALYZE TABLE shop.orders", "ANALYZE TABLE shop.orders")
	if n := b.promoteAndCount(); n != "5" {
		t.Errorf("it has applied %s of 5 updates", n)
	}
}

func TestRelayLogOutlastsPrimaryWithOlderData(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	pauseReplay(a, b)
	before := a.get("SELECT @@gtid_binlog_state")
	a.count(5)
	b.crashAndStart(database.Replica)
	a.crashAndStart(database.Primary) // it forgets the standby's session, which would block the reset
	a.do("RESET MASTER", "SET GLOBAL gtid_binlog_state = '"+before+"'")
	ctx, cancel := context.WithTimeout(b.ctx(), time.Minute)
	defer cancel()
	if err, errant := b.Follow(ctx, a.peer, true), new(database.Errant); !errors.As(err, &errant) {
		t.Errorf("following a primary that has lost commits: %v", err)
	}
	if n := b.promoteAndCount(); n != "5" {
		t.Errorf("it has applied %s of 5 updates", n)
	}
}
