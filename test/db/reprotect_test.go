//go:build linux

package db_test

import (
	"os"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestProtectionChanges changes the protection of a running pair, and then makes its primary hang.
// The fence devices stay in the file.
func TestProtectionChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	fenced := options{protection: underFence}
	playOn(t, onAll, onPostgreSQL, builtIn{}, scenario{name: "93 reload to lease", o: fenced, befall: inTurn(reloadsTo(underLease), daemonFreezes)})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "94 reload to standby-detached", o: fenced, befall: inTurn(reloadsTo(standbyDetached), withoutBMC(daemonFreezes))})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "95 reload to lease and back", o: fenced, befall: inTurn(reloadsTo(underLease), reloadsTo(underFence), isFenced)})
}

// inFile is how the lab's file asks for a protection.
func (p protection) inFile() string {
	if p == standbyDetached {
		return "protection: fence\n    accept: [standby-detached]"
	}
	return "protection: " + string(p)
}

func reloadsTo(p protection) befall {
	return func(b *bed, primary, standby string) {
		b.isInForce(b.protection)
		b.undisturbed(primary, standby, func() {
			b.reconfigure(b.protection.inFile(), p.inFile())
			b.protection = p
			b.isInForce(p)
			b.heartbeats(primary, 2)
		})
	}
}

// isInForce waits until every running node reports that protection.
func (b *bed) isInForce(p protection) {
	b.t.Helper()
	want := string(p)
	if p == standbyDetached {
		want = "fence+" + want
	}
	for _, node := range b.clusterNodes() {
		b.await(want+" is in force on "+node, func() bool { return !b.Powered(node) || b.groupOn(node, group).InForce == want })
	}
}

// withVersion4 is the last release whose ledger knows no unfenced failover.
const withVersion4 = "c69005cf"

var programWithVersion4 = programOf(withVersion4)

type fromVersion4 struct{ fromRelease }

func (fromVersion4) prepare(b *bed) error {
	program, err := programWithVersion4()
	if err != nil {
		return err
	}
	return os.Symlink(program, b.Binary)
}

// TestUpgradeToUnfenced upgrades that release node by node, and then fails over without a power fence.
func TestUpgradeToUnfenced(t *testing.T) {
	tier.Long(t)
	needCommit(t, withVersion4)
	t.Parallel()
	fenced := options{protection: underFence}
	playOn(t, onAll, onPostgreSQL, fromVersion4{}, scenario{name: "96 upgrade, then standby-detached", o: fenced, befall: inTurn(
		func(b *bed, primary, standby string) { b.upgradeLedger(primary, standby, "arb", standby, primary) },
		reloadsTo(standbyDetached), withoutBMC(daemonFreezes))})
	playOn(t, onAll, 0, fromVersion4{}, scenario{name: "97 upgrade with lease in the new file", o: fenced, befall: func(b *bed, primary, standby string) {
		epoch := b.epoch(primary)
		b.editFile(underFence.inFile(), underLease.inFile())
		b.upgradeLedger(primary, standby, primary, standby, "arb")
		b.protection = underLease
		b.isInForce(underLease)
		b.sameEpoch(primary, epoch)
		daemonFreezes(b, primary, standby)
	}})
	playOn(t, onAll, 0, fromVersion4{}, scenario{name: "98 lease in the file, but the arbiter is not upgraded", o: fenced, befall: func(b *bed, primary, standby string) {
		b.editFile(underFence.inFile(), underLease.inFile())
		b.reloadUpgraded(primary, standby, standby, primary)
		isFenced(b, primary, standby)
	}})
}

// upgradeLedger checks that version 4 and fence stay in force until the last node is upgraded.
func (b *bed) upgradeLedger(primary, standby, first, second, last string) {
	b.t.Helper()
	b.undisturbed(primary, standby, func() {
		b.reloadUpgraded(primary, standby, first, second)
		s, err := b.Status(b.t.Context(), first)
		b.must(err)
		if p := b.groupOn(first, group).InForce; s.Upgrade == nil || s.Upgrade.Version != 4 || p != string(underFence) {
			b.t.Fatalf("before the last node, the upgrade is %+v, and %q is in force", s.Upgrade, p)
		}
		b.reloadUpgraded(primary, standby, last)
		b.await("the ledger has the newest version", func() bool {
			s, err := b.Status(b.t.Context(), first)
			return err == nil && s.Quorum && s.Upgrade == nil
		})
	})
}
