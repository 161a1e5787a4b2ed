package netns_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The ledger is away for ten ttls: first its ports refuse, and then its packets are lost.
func TestFailsafeOutlivesTheLedger(t *testing.T) {
	tier.Lab(t)
	onOutsideLedgers(t, func(p *couple) {
		p.reportsFailsafe(false, p.first, p.successor)
		p.must(p.KillLedger())
		p.stays(2)
		p.reportsFailsafe(true, p.first, p.successor)
		p.reloadAndRestart()
		p.stays(5)
		p.must(p.Cut(p.FromLedger()...))
		p.must(p.StartLedger())
		p.stays(6)
		p.reloadAndRestart()
		p.stays(10)
		p.reportsFailsafe(true, p.first) // a daemon that has never seen the ledger knows no holder

		p.must(p.Heal())
		p.whole()
		p.reportsFailsafe(false, p.first, p.successor)
		note("ledger away for ten ttls"+p.ledgerKind(), p.TTL, p.watch(p.from, p.TTL))
		p.stays(0)
	}, longTTL)
}

// reloadAndRestart does what an operator may try during an outage of the ledger.
func (p *couple) reloadAndRestart() {
	p.t.Helper()
	if err := p.reload(p.first); err == nil || !strings.Contains(err.Error(), "is in failsafe mode") {
		p.t.Errorf("the holder's reload is not refused for the ledger: %v", err)
	}
	p.must(p.reload(p.successor))
	p.watch(p.from, p.TTL/2)
	p.stopDaemon(p.successor)
	p.must(p.Start(p.successor))
}

// A holder that alone loses the ledger stays, but does not stand in the way of a failover.
func TestFailsafeOfTheHolderAlone(t *testing.T) {
	tier.Lab(t)
	onOutsideLedgers(t, func(p *couple) {
		p.must(p.Cut(p.FromLedger(p.first)...))
		p.stays(3)
		p.tookOver(p.play(lab.Crash, 0), p.before, "power-off-verified")

		p.must(p.Heal())
		p.must(p.PowerOn(p.first))
		p.settle()
		p.must(p.Cut(p.FromLedger(p.first)...))
		p.reportsFailsafe(true, p.first)
		p.must(os.WriteFile(p.file(p.first+".broken"), nil, 0o600))
		p.answers(p.successor)
		p.tookOver(lab.Result{Holder: p.first}, p.before, "power-off-verified")
	})
}

func TestFailsafeEndsWithoutTheOtherMember(t *testing.T) {
	tier.Lab(t)
	onOutsideLedgers(t, func(p *couple) {
		p.must(p.KillLedger())
		p.stays(2)
		p.must(p.Cut(lab.Between(p.first, p.successor)...))
		p.stopsByDeadline()
		p.reportsFailsafe(false, p.first, p.successor)

		from := time.Now()
		p.must(p.Heal())
		if r := p.watch(from, p.TTL); lastAnswer(r, p.first).After(from) {
			p.t.Error("promises revived a lease that had ended")
		}
		p.must(p.StartLedger())
		p.whole()
		p.nobodyShot()
	})
}

// The holder stays until an operator accepts what etcd has now. The daemons then go on by themselves.
func TestFailsafeWhenEtcdComesBackEmpty(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newCouple(t, ownEtcd)
	p.must(p.KillLedger())
	p.must(os.RemoveAll(p.EtcdDir()))
	p.must(p.StartLedger())
	p.says(p.successor, func(s api.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Code == "ledger-rolled-back" })
	})
	p.stays(2)
	_, err := p.Ask(t.Context(), p.successor, "", "ledger", "confirm", "--reason", "a new disk")
	p.must(err)
	p.says(p.first, func(s api.Status) bool { return lab.GroupOf(s).Held && lab.GroupOf(s).Epoch > p.before })
	p.whole()
	p.nobodyShot()
}

// A member without its state directory can't know that etcd went back to when it was the holder. It
// takes the group, so it must have stopped promising.
func TestFailsafeEndsAtAnUnnoticedRestore(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newCouple(t, ownEtcd, longTTL)
	snapshot := func(args ...string) {
		_, err := p.RunOn(t.Context(), "arb", append([]string{"etcdctl", "--endpoints", lab.EtcdURL, "snapshot"}, args...)...)
		p.must(err)
	}
	snapshot("save", p.file("backup"))
	p.play(lab.SwitchedOver, 0)
	p.settle()
	p.must(p.KillLedger())
	p.must(os.RemoveAll(p.EtcdDir()))
	snapshot("restore", p.file("backup"), "--data-dir", p.EtcdDir())
	p.stopDaemon(p.successor)
	p.must(os.RemoveAll(filepath.Join(p.Dir, p.successor, "state")))
	p.must(p.Start(p.successor))
	p.stays(1)
	p.must(p.StartLedger())
	p.silent()
	p.answers(p.successor)
}

func TestFailsafeTurnedOff(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newCouple(t, ownEtcd, noFailsafe)
	p.must(p.KillLedger())
	p.stopsByDeadline()
	p.must(p.StartLedger())
	p.settle()
	p.nobodyShot()

	p.must(p.Cut(p.FromLedger(p.first)...))
	from := time.Now()
	p.answers(p.successor)
	p.goneByDeadline(p.watch(from, 0), p.first)
	p.tookOver(lab.Result{Holder: p.first}, p.before, "power-off-verified")
}

func TestFailsafeWithoutAQuorumOfTheEmbeddedLedger(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newCouple(t, longTTL, func(o *lab.Options) { o.ThreeArbiters = true })
	p.must(p.Cut(p.FromLedger()...))
	p.stays(2)
	p.reportsFailsafe(true, p.first, p.successor)
	p.reloadAndRestart()
	p.stays(4)
	p.must(p.Heal())
	p.whole()
	p.watch(p.from, p.TTL)
	p.stays(0)
}
