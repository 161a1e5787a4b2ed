package db_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

var noFailsafe = flag.Bool("db.no-failsafe", false, "turn ledger.failsafe off in TestTheDatabaseOutlivesItsLedger, which then fails")

func heldWithoutLedger(holder string) string {
	return "is up on " + holder + "; no failover is possible: " + holder + " has no quorum, and keeps serving in failsafe mode"
}

// ledgerElsewhere keeps the ledger in etcd or on remote arbiters. Its file has no time-out that init
// doesn't write.
type ledgerElsewhere struct {
	builtIn
	etcd, readers bool
}

func (m ledgerElsewhere) options(lo *lab.Options, e engine, o options) {
	m.builtIn.options(lo, e, o)
	lo.OwnEtcd, lo.Remote, lo.NoFailsafe = m.etcd, !m.etcd, *noFailsafe
}

func (m ledgerElsewhere) prepare(b *bed) error {
	file, err := os.ReadFile(b.ConfigFile())
	if err != nil {
		return err
	}
	if !m.etcd { // copies of the data need cluster.tls, which a lab leaves out beside ledger.tls
		file = bytes.Replace(file, []byte("cluster:\n"), []byte("cluster:\n  tls: "+b.ownCertificates()+"\n"), 1)
	}
	tuned := regexp.MustCompile(`(,|\n) +(\w*timeout|alone_after|advert_interval): \w+`)
	if err := os.WriteFile(b.ConfigFile(), tuned.ReplaceAll(file, nil), 0o600); err != nil || !m.readers {
		return err
	}
	return withReaders{}.prepare(b)
}

// pair first does what db init advises if the members have registered before the last arbiter.
func (m ledgerElsewhere) pair(b *bed) error {
	b.await("the ledger has the newest version", func() bool {
		s, err := b.Status(b.t.Context(), b.servers[0])
		if err == nil && s.Upgrade != nil && len(s.Upgrade.WaitsFor) == 0 {
			err = b.command(b.servers[0], "reload")
		}
		return err == nil && s.Quorum && s.Upgrade == nil
	})
	return m.builtIn.pair(b)
}

// ownCertificates makes the cluster's own authority, as init does, and returns the value of cluster.tls.
func (b *bed) ownCertificates() string {
	dir := filepath.Join(b.Dir, "own-pki")
	_, err := cert.Init(dir, "lab")
	b.must(err)
	for _, node := range b.servers {
		_, err := cert.Issue(dir, node)
		b.must(err)
	}
	return fmt.Sprintf(`{ca: %s/ca.crt, cert: "%[1]s/{node}.crt", key: "%[1]s/{node}.key"}`, dir)
}

// TestTheDatabaseOutlivesItsLedger plays each kind of server with one ledger without -db.all.
func TestTheDatabaseOutlivesItsLedger(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	play := func(t *testing.T, name string, short kinds, etcd bool) {
		playOn(t, onAll, short, ledgerElsewhere{etcd: etcd, readers: true},
			scenario{name: name + " away, then the standby too",
				befall: inTurn(ledgerIsAway, linkFlapsMeanwhile, standbyIsAwayToo)})
		playOn(t, onAll, 0, ledgerElsewhere{etcd: etcd},
			scenario{name: name + " away, and further faults", befall: inTurn(standbyRestartsMeanwhile, standbyStopsMeanwhile, onlyThePrimaryIsCutOff)})
	}
	play(t, "remote arbiters", onMySQL, false)
	t.Run("etcd", func(t *testing.T) {
		t.Parallel()
		need.Available(t, lab.EtcdAvailable())
		play(t, "etcd", onMariaDB|onPostgreSQL, true)
	})
}

// undisturbed checks that a client on one connection notices nothing of a fault, and that the
// daemons leave the pair as it is. A replica in mayReconnect may resume interrupted replication.
func (b *bed) undisturbed(primary, standby string, fault func(), mayReconnect ...string) {
	b.t.Helper()
	epoch, from := b.epoch(primary), now()
	ctx, stop := context.WithCancel(b.t.Context())
	steady := &load{stop: stop, read: map[int64]time.Time{}, refused: map[string]int{}}
	steady.last.Store(b.last.Add(1) - 1)
	steady.start(ctx, b, client{dial: ttl, answer: b.answer}, lab.VIP.String())
	defer steady.end()
	b.await("the client writes", func() bool { return steady.since(from) > 0 })
	fault()
	steady.end()
	if err := steady.errors(); err != nil {
		b.t.Fatalf("the client on one connection saw errors:\n%v", err)
	}
	acks := steady.acked()
	b.t.Logf("%d writes on one connection, at most %v apart", len(acks), outage(acks, acks[0].got, now()).Length())
	b.sameEpoch(primary, epoch)
	if d := b.databaseStatus(primary); d.Standby != standby {
		b.t.Errorf("%s is no longer the standby: %+v", standby, d)
	}
	events, err := b.Timeline(b.judge.Report(from, now()))
	b.must(err)
	harm := regexp.MustCompile(`power off|powering off|demoted|switching to asynchronous|abling synchronous replication|replication from the primary|(ing|problem on) the database server`)
	for _, e := range events {
		reconnects := slices.Contains(mayReconnect, e.Who) && strings.Contains(e.Text, "replication has been interrupted")
		if e.At.After(from) && !reconnects && harm.MatchString(e.Text) {
			b.t.Errorf("%s: %s", e.Who, e.Text)
		}
	}
}

// ledgerIsAway drops the ledger's packets, so that old renewals may arrive when it is back.
func ledgerIsAway(b *bed, primary, standby string) {
	defer b.easeOff(0)() // on a busy machine a real lag would move the readers
	readers := b.readersAreOn(standby)
	var said string
	b.undisturbed(primary, standby, func() {
		b.must(b.Cut(b.FromLedger()...))
		time.Sleep(10 * ttl)
		said, _ = b.ask(primary, "status")
		b.whole()
		time.Sleep(2 * ttl) // until the reports count again
	})
	if b.t.Logf("the status without the ledger:\n%s", said); !strings.Contains(said, heldWithoutLedger(primary)) {
		b.t.Errorf("the status lacks %q", heldWithoutLedger(primary))
	}
	if after := b.readersAreOn(standby); after != readers {
		b.t.Errorf("the readers' epoch is %d, before: %d", after, readers)
	}
}

// linkFlapsMeanwhile must not demote the primary, because no server can be promoted without the ledger.
func linkFlapsMeanwhile(b *bed, primary, _ string) {
	defer b.easeOff(0)()
	epoch := b.epoch(primary)
	b.must(b.KillLedger())
	b.tells(primary, heldWithoutLedger(primary))
	b.must(b.SetPorts(false, primary))
	time.Sleep(ttl / 2)
	b.must(b.SetPorts(true, primary))
	time.Sleep(2 * ttl)
	b.stays(primary, "after its link has flapped")
	b.must(b.StartLedger())
	b.whole()
	b.sameEpoch(primary, epoch)
}

func standbyIsAwayToo(b *bed, primary, standby string) {
	b.must(b.KillLedger())
	b.tells(primary, heldWithoutLedger(primary))
	b.stays(primary, "without the ledger")
	b.must(b.Cut(lab.Between(primary, standby)...))
	cut := now()
	time.Sleep(ttl)
	b.still(ttl, "after the deadline")
	var last time.Time
	for _, s := range b.judge.Report(cut.Add(-ttl), now()).Holders {
		if s.To.After(last) {
			last = s.To
		}
	}
	if b.t.Logf("the address answered until %v after the cut", last.Sub(cut)); last.IsZero() || last.After(cut.Add(ttl)) {
		b.t.Errorf("the holder did not stop within %v", ttl)
	}
	b.await(primary+"'s server is closed", func() bool {
		is, err := b.do(primary, b.engine.say(closed)...)
		return is == "1" || err != nil && b.engine.refuses(err)
	})
	b.must(b.Heal())
	b.must(b.StartLedger())
	b.flows("with the ledger back")
}

func standbyRestartsMeanwhile(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	epoch := b.epoch(primary)
	b.must(b.KillLedger())
	b.tells(primary, heldWithoutLedger(primary))
	b.signalServer(standby, syscall.SIGKILL)
	time.Sleep(ttl)
	b.stays(primary, "after the standby's server has restarted")
	b.undisturbed(primary, standby, func() {
		b.halt(standby)
		b.must(b.Respawn(standby))
		time.Sleep(3 * ttl)
	})
	b.must(b.StartLedger())
	b.whole()
	b.sameEpoch(primary, epoch)
}

func standbyStopsMeanwhile(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	epoch := b.epoch(primary)
	b.must(b.KillLedger())
	b.tells(primary, heldWithoutLedger(primary))
	b.signalServer(standby, syscall.SIGSTOP)
	b.still(5*ttl, "without standby and ledger")
	b.tells(primary, primary+" can't switch to asynchronous commits without a quorum")
	b.must(b.StartLedger())
	b.stays(primary, "with the ledger back")
	b.signalServer(standby, syscall.SIGCONT)
	b.sameEpoch(primary, epoch)
}

// onlyThePrimaryIsCutOff cuts the primary off from the ledger. Nothing moves until its server
// fails.
func onlyThePrimaryIsCutOff(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	b.undisturbed(primary, standby, func() {
		b.must(b.Cut(b.FromLedger(primary)...))
		time.Sleep(5 * ttl)
	})
	b.signalServer(primary, syscall.SIGKILL)
	b.takenBy(standby)
}
