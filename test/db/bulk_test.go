package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestBulkWork commits more than the link to the standby carries within alone_after.
func TestBulkWork(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, o := range []options{{}, {postgresql: true}, {mysql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			t.Parallel()
			w := newBulkWork(t, o, "4s")
			for _, step := range []func(){w.readersGoOn, w.standbyFreezes, w.linkTrickles, w.cancelDropsStandby} {
				step()
				w.shape("10gbit")
				w.must(w.by.paired(w.bed))
				w.flows("after the bulk work")
			}
		})
		t.Run(o.kind()+" never alone", func(t *testing.T) {
			t.Parallel()
			newBulkWork(t, o, "never").cancelAndFailOver()
		})
	}
}

type bulkWork struct {
	*bed
	options          options
	primary, standby string
	app              *sql.DB
}

func newBulkWork(t *testing.T, o options, aloneAfter string) bulkWork {
	o.alone, o.names = aloneAfter, true
	w := bulkWork{bed: newBed(t, builtIn{}, o), options: o}
	w.patientClients()
	w.primary = w.primaryNode()
	w.standby = lab.Other(w.primary)
	w.app = w.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		return w.Dial(ctx, "client", net.JoinHostPort(lab.VIP.String(), w.engine.port()))
	})
	t.Cleanup(func() { w.app.Close() })
	w.app.SetMaxIdleConns(0) // each statement logs in
	create := []string{"CREATE TABLE shop.bulk (filler LONGTEXT)"}
	if o.postgresql {
		create = []string{"CREATE TABLE shop.bulk (filler text)", "ALTER TABLE shop.bulk ALTER filler SET STORAGE EXTERNAL",
			"CREATE TABLE shop.counter AS SELECT 0 AS n", "GRANT ALL ON shop.bulk, shop.counter TO app"}
	}
	w.insist(w.primary, create)
	return w
}

// patientClients replaces the usual load, whose time-outs cancel commits.
func (w bulkWork) patientClients() {
	w.load.end()
	ctx, stop := context.WithCancel(context.Background())
	w.load.stop = stop
	for i := range 6 {
		w.load.start(ctx, w.bed, client{each: i == 0, dial: time.Second, answer: time.Hour, pause: 50 * time.Millisecond}, lab.VIP.String())
	}
}

// shape limits the rate at which the standby receives the log.
func (w bulkWork) shape(rate string) {
	standby, _ := lab.NodeNamed(w.standby)
	script := fmt.Sprintf(`tc qdisc del dev eth0 root || true; tc qdisc add dev eth0 root handle 1: htb
		tc class add dev eth0 parent 1: classid 1:1 htb rate %s quantum 60000
		tc filter add dev eth0 parent 1: protocol ip u32 match ip dst %s match ip sport %s 0xffff flowid 1:1`, rate, standby.Addr, w.engine.port())
	if out, err := exec.Command("ip", "netns", "exec", w.Namespace(w.primary), "sh", "-ec", script).CombinedOutput(); err != nil {
		w.t.Fatalf("%v: %s", err, out)
	}
}

// commit writes two rows of 15 MB, each a single event of the binary log. It returns once commits wait.
func (w bulkWork) commit(rate string) <-chan error {
	w.shape(rate)
	done := make(chan error, 1)
	go func() {
		_, err := w.app.ExecContext(w.t.Context(), "INSERT INTO shop.bulk VALUES (repeat('x', 15000000 + "+w.random()+")), (repeat('y', 15000000))")
		done <- err
	}()
	w.await("commits wait", func() bool { return w.oldestWait(w.primary) >= 2*time.Second })
	return done
}

// random is 0, and makes MariaDB log rows instead of the statement.
func (w bulkWork) random() string {
	if w.options.postgresql {
		return "0"
	}
	return "0 * length(uuid())"
}

func (w bulkWork) read(within time.Duration) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), within)
	defer cancel()
	slow := "SELECT sleep(0.4)"
	if w.options.postgresql {
		slow = "SELECT 1 FROM pg_sleep(0.4)"
	}
	return w.app.QueryRowContext(ctx, slow).Scan(new(int))
}

func (w bulkWork) readersGoOn() {
	before, err := os.ReadFile(w.Log(w.primary))
	w.must(err)
	done, proved := w.commit("10mbit"), 0
	for ; len(done) == 0; time.Sleep(time.Second) {
		w.must(w.read(10 * time.Second))
		d := w.databaseStatus(w.primary)
		out, _ := w.ask("arb", "db", "status")
		if d.Standby != w.standby || strings.Contains(out, "is down") {
			w.t.Fatalf("during the transfer: %v\n%s", d, out)
		}
		if mayTakeOver(d, w.standby) {
			proved++
		}
	}
	w.must(<-done)
	after, err := os.ReadFile(w.Log(w.primary))
	w.must(err)
	log := string(after[len(before):])
	if _, during, narrowed := strings.Cut(log, "reads go on"); proved < 3 || !narrowed || strings.Contains(during, "blocking replies") {
		w.t.Errorf("the standby could take over at %d checks; the log:\n%s", proved, log)
	}
}

func (w bulkWork) standbyFreezes() {
	done := w.commit("30mbit")
	w.signalServer(w.standby, syscall.SIGSTOP)
	w.withoutStandby(w.primary, "with a frozen standby")
	w.must(<-done)
	w.signalServer(w.standby, syscall.SIGCONT)
}

func (w bulkWork) linkTrickles() {
	began := time.Now()
	done := w.commit("2mbit") // that would take two minutes
	w.must(w.read(20 * time.Second))
	select {
	case err := <-done:
		w.must(err)
	case <-time.After(90 * time.Second):
		w.t.Fatal("commits still wait for a trickle")
	}
	if waited := time.Since(began); waited < 30*time.Second {
		w.t.Fatalf("the standby was dropped after %v, while it was receiving", waited)
	}
	w.withoutStandby(w.primary, "with a trickle")
}

func (w bulkWork) cancel() {
	if w.options.postgresql {
		w.insist(w.primary, []string{"SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'"})
	} else {
		id, err := w.do(w.primary, "SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%'")
		w.must(err)
		w.insist(w.primary, []string{"KILL QUERY " + id})
	}
}

func (w bulkWork) cancelDropsStandby() {
	if w.options.mysql { // there a cancel holds nobody else
		return
	}
	done := w.commit("2mbit")
	w.cancel()
	select {
	case <-done:
	case <-time.After(25 * time.Second): // before the limit for a trickle
		w.t.Fatal("all clients are still held")
	}
	w.withoutStandby(w.primary, "after a cancel")
}

// cancelBetweenPolls cancels PostgreSQL's commits as soon as they wait: one that wrote nothing until its
// end, and then two on the same row. It returns the channel that gets their results.
func (w bulkWork) cancelBetweenPolls() <-chan error {
	results := make(chan error, 3)
	start := func(statement, event string) {
		go func() {
			_, err := w.app.ExecContext(w.t.Context(), statement)
			results <- err
		}()
		w.await(statement+" waits", func() bool {
			n, _ := w.do(w.primary, "SELECT count(*) FROM pg_stat_activity WHERE query = '"+statement+"' AND wait_event = '"+event+"'")
			return n == "1"
		})
	}
	const cancelAll = `DO $$ BEGIN LOOP
		PERFORM pg_stat_clear_snapshot();
		PERFORM CASE wait_event WHEN 'SyncRep' THEN pg_cancel_backend(pid) END FROM pg_stat_activity WHERE usename = 'app' AND state = 'active' AND query LIKE '%counter%';
		EXIT WHEN NOT FOUND;
		PERFORM pg_sleep(0.001);
	END LOOP; END $$`
	start("INSERT INTO shop.counter SELECT 1 FROM pg_sleep(4)", "PgSleep")
	w.insist(w.primary, []string{cancelAll})
	if w.read(5*time.Second) != nil { // a poll saw that wait by chance, so all clients are held
		return results
	}
	start("UPDATE shop.counter SET n = 2", "SyncRep")
	start("UPDATE shop.counter SET n = 3", "transactionid")
	time.Sleep(time.Second) // the shortest time-out that is protected
	w.insist(w.primary, []string{cancelAll})
	return results
}

func (w bulkWork) cancelAndFailOver() {
	done := w.commit("2mbit")
	w.must(w.read(10 * time.Second))
	var others <-chan error
	if w.options.postgresql {
		others = w.cancelBetweenPolls()
	}
	w.cancel()
	if !w.options.mysql { // there the commit keeps waiting
		w.tells(w.primary, "stalls all clients on the VIP")
		w.tells("arb", "commits on "+w.primary+" wait for")
		if w.read(3*time.Second) == nil {
			w.t.Error("a client could read the cancelled commit")
		}
	}
	w.must(w.Cut(w.FromPeers(w.primary)...))
	w.await("the standby takes over", func() bool { return w.databaseStatus("arb").Primary == w.standby })
	w.opens(w.standby) // the promotion ends all sessions
	if len(done) > 0 && <-done == nil {
		w.t.Error("the cancelled commit was acknowledged")
	}
	for len(others) > 0 {
		if <-others == nil {
			w.t.Error("a commit that was cancelled between two polls was acknowledged")
		}
	}
	acks := w.acked()
	if lost := w.rows(w.standby).lost(acks); len(lost) > 0 {
		w.t.Errorf("%d of %d acknowledged writes lost", len(lost), len(acks))
	}
}
