package db_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestLease fails over without any fence device, mostly from a primary that keeps running.
func TestLease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	two, three := options{protection: underLease}, options{protection: underLease, third: true}
	playOn(t, onAll, onAll, builtIn{}, scenario{name: "80 primary's daemon frozen", o: two, befall: daemonFreezes})
	for _, s := range []scenario{
		{name: "81 primary's daemon killed, and restarted late", o: two, befall: daemonDies},
		{name: "82 primary frozen, and thawed after the failover", o: two, befall: inTurn(machineFreezes, serverThawsFirst)},
		{name: "83 primary isolated", o: two, befall: primaryIsIsolated},
		{name: "84 all machines crash", o: two, befall: allCrash},
		{name: "85 lone primary hangs, then dies", o: two, accepted: true, befall: lonePrimaryHangs},
		{name: "86 three members, and the former primary runs on", o: three, befall: thirdLeavesLivingPrimary},
		{name: "87 new primary restarts beside the former one", o: two, befall: newPrimaryRestarts},
		{name: "88 ledger restored from a backup", o: two, befall: ledgerIsRestored},
	} {
		playOn(t, onAll, 0, builtIn{}, s)
	}
}

// TestStandbyDetached fails over without the BMC only while that is unreachable.
func TestStandbyDetached(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{protection: standbyDetached}
	playOn(t, onAll, onMariaDB, withSecondGroup{}, scenario{name: "90 primary dies with its BMC", o: o, befall: diesWithBMC})
	playOn(t, onAll, 0, withSecondGroup{}, scenario{name: "91 primary runs on until its BMC answers", o: o, befall: runsUntilBMCAnswers})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "92 BMC unreachable, then working", o: o,
		befall: inTurn(withoutBMC(daemonFreezes), withoutBMC(primaryIsIsolated), isFenced)})
}

// patientClients write to a node's own address and through the VIP, and wait for an answer as long as
// it takes. So they are still there when a former primary ends its waiting commits.
func (b *bed) patientClients(node string) (stop func()) {
	ctx, stop := context.WithCancel(b.t.Context())
	n, _ := lab.NodeNamed(node)
	for range strays {
		b.load.start(ctx, b, client{past: true, server: node, dial: time.Second, answer: time.Hour}, n.Addr.String())
		b.load.start(ctx, b, client{dial: time.Second, answer: time.Hour}, lab.VIP.String())
	}
	return stop
}

// depose fails over from a primary that keeps its power, and then calls repair. That primary must
// acknowledge no later write, and rejoin by itself.
func (b *bed) depose(primary, standby string, fault func() error, repair func()) {
	b.t.Helper()
	defer b.patientClients(primary)()
	b.more(100)
	began := now()
	b.must(fault())
	b.takenBy(standby)
	promoted := now()
	b.tookOverBy(standby, map[protection]arbiter.Evidence{underLease: arbiter.Expired, standbyDetached: arbiter.StandbyDetached}[b.protection])
	defer b.patientClients(primary)()
	defer b.easeOff(0)()
	time.Sleep(2 * ttl) // longer than alone_after, and than the other clients wait
	if !b.Powered(primary) {
		b.t.Fatalf("%s was powered off", primary)
	}
	repair()
	b.acknowledgedNothing(primary, promoted)
	b.rejoins(primary, standby)
	b.acknowledgedNothing(primary, promoted)
	if both := lab.TwoAtOnce(b.judge.Report(began, now()).Holders); both > 0 {
		b.t.Errorf("two nodes answered for the VIP for %v", both)
	}
}

func (b *bed) acknowledgedNothing(primary string, promoted time.Time) {
	b.t.Helper()
	if late := slices.DeleteFunc(b.ackedBy(primary), func(a ack) bool { return a.sent.Before(promoted) }); len(late) > 0 {
		b.t.Fatalf("%s acknowledged %d writes that began after the failover", primary, len(late))
	}
}

func (b *bed) tookOverBy(node string, want arbiter.Evidence) {
	b.t.Helper()
	if g := b.groupOn(node, group); g.Holder != node || g.Evidence != string(want) {
		b.t.Errorf("%q holds the group with the evidence %q, want %s with %q", g.Holder, g.Evidence, node, want)
	}
}

// groupOn is a group in a node's status, or empty without an answer.
func (b *bed) groupOn(node, name string) api.Group {
	s, _ := b.Status(b.t.Context(), node)
	for _, g := range s.Groups {
		if g.Name == name {
			return g
		}
	}
	return api.Group{}
}

// rejoins waits until a former primary replicates, with every acknowledged row and none of its own.
func (b *bed) rejoins(former, primary string) {
	b.t.Helper()
	b.await(former+" replicates from "+primary, func() bool {
		time.Sleep(200 * time.Millisecond) // the status takes the processor from the rewind
		d := b.databaseStatus(primary)
		return d.Primary == primary && (d.Standby == former || d.Spare == former)
	})
	b.isComplete(primary)
	b.hasSameRows(former, primary)
}

func (b *bed) signalsDaemon(node string, sig syscall.Signal) func() error {
	return func() error { return b.SignalDaemon(node, sig) }
}

func daemonFreezes(b *bed, primary, standby string) {
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGSTOP), func() {
		b.opens(primary) // so only the missing standby has stopped its commits
		b.must(b.SignalDaemon(primary, syscall.SIGCONT))
	})
	b.tailIsKept(primary, standby)
}

func daemonDies(b *bed, primary, standby string) {
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGKILL), func() { b.must(b.Respawn(primary)) })
}

func machineFreezes(b *bed, primary, standby string) {
	b.depose(primary, standby, func() error { return b.Freeze(primary) }, func() { b.must(b.Thaw(primary)) })
}

func serverThawsFirst(b *bed, primary, standby string) {
	b.depose(primary, standby, func() error { return b.Freeze(primary) }, func() {
		b.signalServer(primary, syscall.SIGCONT)
		b.opens(primary)
		time.Sleep(ttl)
		b.must(b.Thaw(primary))
	})
}

func primaryIsIsolated(b *bed, primary, standby string) {
	cuts := b.FromPeers(primary)
	b.depose(primary, standby, func() error { return b.Cut(cuts...) }, func() {
		b.await(primary+" is demoted without the ledger", func() bool {
			is, err := b.do(primary, b.engine.say(closed)...)
			return is == "1" || err != nil
		})
		b.must(b.Heal(cuts...))
	})
}

func allCrash(b *bed, primary, standby string) {
	for _, node := range []string{"arb", primary, standby} {
		b.must(b.PowerOff(node))
	}
	b.must(b.Up())
	b.flows("after all machines have crashed")
}

// lonePrimaryHangs has no standby to stop the primary's commits, so only an operator may replace it.
func lonePrimaryHangs(b *bed, primary, standby string) {
	b.must(b.PowerOff(standby))
	b.stays(primary, "without its standby")
	b.must(b.Cut(lab.Between(primary, standby)...))
	b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
	b.must(b.PowerOn(standby))
	b.needsConfirmation(primary, standby)
	refused := now()
	b.still(ttl, "while the primary may still run")
	b.await(primary+" still acknowledges writes at its own address", func() bool {
		return slices.ContainsFunc(b.ackedSince(refused), func(a ack) bool { return a.server == primary })
	})
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.acceptsLoss(primary, standby)
	b.must(b.PowerOn(primary))
	b.tells(primary, "rebuild")
	b.rebuildKeepsLostWrites(primary, standby)
}

// needsConfirmation checks that accept-loss is refused, and that it and the status name the way out.
func (b *bed) needsConfirmation(primary, to string) {
	b.t.Helper()
	command := "solevip fence confirm " + primary
	b.tells(to, command)
	b.await(to+" reports its server", func() bool { s := b.databaseStatus(to).Server; return s != nil && s.Up })
	b.refusesAlike(to, command, "db", "accept-loss", group, "--to", to, "--reason", "it is silent")
}

// confirmUnderLease has the operator stand in for the fence device before accept-loss.
func (b *bed) confirmUnderLease(primary, to string) {
	b.t.Helper()
	if b.protection == underLease {
		b.needsConfirmation(primary, to)
		b.must(b.PowerOff(primary))
		b.confirmOff(primary, to)
	}
}

func (b *bed) confirmOff(node, asked string) {
	b.t.Helper()
	b.succeeds(asked, "fence", "confirm", node, "--reason", "its plug is pulled", "--yes-i-mean", node)
}

// thirdLeavesLivingPrimary has the third member become the next standby, while its former source
// still waits for an acknowledgement.
func thirdLeavesLivingPrimary(b *bed, _, _ string) {
	primary, standby, spare := b.roles()
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGSTOP), func() {
		b.rejoins(spare, standby)
		b.await(spare+" is the standby", func() bool { return b.databaseStatus(standby).Standby == spare })
		b.opens(primary)
		b.must(b.SignalDaemon(primary, syscall.SIGCONT))
	})
}

// newPrimaryRestarts must not reconnect to the former primary, which would complete its commits.
func newPrimaryRestarts(b *bed, primary, standby string) {
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGSTOP), func() {
		b.signalServer(standby, syscall.SIGKILL)
		time.Sleep(time.Second) // PostgreSQL's sessions outlive the postmaster for a moment
		b.takenBy(standby)
		b.opens(primary)
		b.must(b.SignalDaemon(primary, syscall.SIGCONT))
	})
}

// ledgerIsRestored follows docs/ledger.md, with the last primary off.
func ledgerIsRestored(b *bed, primary, standby string) {
	export := b.mustAsk("arb", "ledger", "export")
	b.halt("arb")
	b.must(b.PowerOff(primary))
	b.hasAll(standby)
	b.halt(standby)
	if said := b.importOn("arb", export, "--off", primary); !strings.Contains(said, "solevip fence confirm "+primary) {
		b.t.Errorf("the import doesn't name fence confirm:\n%s", said)
	}
	b.must(b.Respawn("arb"))
	admit := func(node string, start func(string) error) {
		b.must(os.RemoveAll(filepath.Join(b.Dir, node, "state", "raft")))
		b.must(start(node))
		b.succeeds("arb", "cluster", "add", node)
	}
	admit(standby, b.Respawn)
	b.tells(standby, "cluster state was restored from a backup")
	for _, node := range []string{standby, "arb"} {
		b.awaitVerdict(false, "solevip fence confirm "+primary, node)
	}
	b.still(2*ttl, "before the last holder is confirmed off")
	b.confirmUnderLease(primary, standby)
	b.succeeds(standby, "db", "accept-loss", group, "--to", standby, "--reason", "it has every commit")
	b.takenBy(standby)
	b.isInForce(underLease)
	admit(primary, b.PowerOn)
	b.rebuild(primary)
}

// withSecondGroup adds secondGroup, which has no database and accepts only the default evidence.
type withSecondGroup struct{ builtIn }

const secondGroup = "x001"

func (m withSecondGroup) options(lo *lab.Options, e engine, o options) {
	m.builtIn.options(lo, e, o)
	lo.Extra, lo.Single = 1, true
}

// losesBMC leaves a node with both groups, and with its BMC unreachable.
func (b *bed) losesBMC(node string) {
	b.t.Helper()
	if !b.groupOn(node, secondGroup).Up {
		b.succeeds(node, "switchover", secondGroup, "--to", node)
	}
	b.must(b.Cut(b.FromAll(lab.BMCPort(node))...))
}

// secondGroupWaitsForBMC checks that the group stays down until the BMC is back, and has fenced the node.
func (b *bed) secondGroupWaitsForBMC(former, primary string) {
	b.t.Helper()
	b.await("the second group is blocked", func() bool { return b.groupOn(primary, secondGroup).Blocked != "" })
	b.tells(primary, "solevip fence confirm "+former)
	if n, err := b.CountVIPs(primary); n != 1 || err != nil {
		b.t.Errorf("%s has %d VIPs, want only the database's: %v", primary, n, err)
	}
	b.must(b.Heal())
	b.await("the second group is up", func() bool { return b.groupOn(primary, secondGroup).Up })
	if b.Powered(former) {
		b.t.Errorf("the second group moved while %s has power", former)
	}
	b.must(b.PowerOn(former))
}

func diesWithBMC(b *bed, primary, standby string) {
	b.losesBMC(primary)
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.tookOverBy(standby, arbiter.StandbyDetached)
	b.secondGroupWaitsForBMC(primary, standby)
	b.rejoins(primary, standby)
}

func runsUntilBMCAnswers(b *bed, primary, standby string) {
	b.losesBMC(primary)
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGSTOP), func() { b.secondGroupWaitsForBMC(primary, standby) })
}

func withoutBMC(fault befall) befall {
	return func(b *bed, primary, standby string) {
		b.must(b.Cut(b.FromAll(lab.BMCPort(primary))...))
		fault(b, primary, standby)
	}
}

// isFenced checks that a hanging primary is powered off before its standby is promoted.
func isFenced(b *bed, primary, standby string) {
	b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
	b.takenBy(standby)
	b.tookOverBy(standby, arbiter.PowerOffVerified)
	if b.Powered(primary) {
		b.t.Errorf("%s still has power, although its BMC works", primary)
	}
}
