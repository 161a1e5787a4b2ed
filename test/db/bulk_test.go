//go:build linux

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

	"github.com/solevip/solevip/test/lab"
	"github.com/solevip/solevip/test/tier"
)

// TestBulkWork commits more than the link to the standby carries within alone_after.
func TestBulkWork(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, o := range []options{{}, {postgresql: true}, {mysql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			t.Parallel()
			o.alone, o.names = "4s", true
			w := bulkWork{bed: newBed(t, builtIn{}, o), options: o}
			w.patientClients()
			w.primary = w.writer()
			w.standby = lab.Other(w.primary)
			w.app = w.engine.open("app", func(ctx context.Context) (net.Conn, error) {
				return w.Dial(ctx, "client", net.JoinHostPort(lab.VIP.String(), w.engine.port()))
			})
			defer w.app.Close()
			w.app.SetMaxIdleConns(0) // each statement logs in
			create := []string{"CREATE TABLE shop.bulk (filler LONGTEXT)"}
			if o.postgresql {
				create = []string{"CREATE TABLE shop.bulk (filler text)", "ALTER TABLE shop.bulk ALTER filler SET STORAGE EXTERNAL", "GRANT ALL ON shop.bulk TO app"}
			}
			w.insist(w.primary, create)
			for _, step := range []func(){w.readersGoOn, w.standbyFreezes, w.linkTrickles} {
				step()
				w.shape("10gbit")
				w.must(w.by.paired(w.bed))
				w.flows("after the bulk work")
			}
			w.cancelAndFailOver()
		})
	}
}

type bulkWork struct {
	*bed
	options          options
	primary, standby string
	app              *sql.DB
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
	return w.app.QueryRowContext(ctx, "SELECT 1").Scan(new(int))
}

func (w bulkWork) readersGoOn() {
	before, err := os.ReadFile(w.Log(w.primary))
	w.must(err)
	done, proved := w.commit("10mbit"), 0
	for ; len(done) == 0; time.Sleep(time.Second) {
		w.must(w.read(10 * time.Second))
		d := w.standing(w.primary)
		out, _ := w.ask("arb", "db", "status")
		if d.Partner != w.standby || strings.Contains(out, "is down") {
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
	w.unpaired(w.primary, "with a frozen standby")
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
	w.unpaired(w.primary, "with a trickle")
}

func (w bulkWork) cancelAndFailOver() {
	done := w.commit("2mbit")
	w.must(w.read(10 * time.Second))
	if w.options.postgresql {
		w.insist(w.primary, []string{"SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'"})
	} else {
		id, err := w.do(w.primary, "SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%'")
		w.must(err)
		w.insist(w.primary, []string{"KILL QUERY " + id})
	}
	if !w.options.mysql { // there the commit keeps waiting
		w.tells(w.primary, "stalls all clients on the VIP")
		if w.read(3*time.Second) == nil {
			w.t.Error("a client could read the cancelled commit")
		}
	}
	w.must(w.Cut(w.FromPeers(w.primary)...))
	w.await("the standby takes over", func() bool { return w.standing("arb").Writer == w.standby })
	if len(done) > 0 && <-done == nil {
		w.t.Error("the cancelled commit was acknowledged")
	}
	acks := w.acked()
	if lost := w.rows(w.standby).lost(acks); len(lost) > 0 {
		w.t.Errorf("%d of %d acknowledged writes lost", len(lost), len(acks))
	}
}
