package db_test

import (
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
