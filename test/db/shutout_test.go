package db_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestFormerStandby(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	never := options{third: true, alone: "never", answer: patience}
	playOn(t, 0, withBinaryLog, builtIn{}, scenario{name: "75 former standby returns without its daemon", o: never, befall: formerStandbyReturns})
}

// formerStandbyReturns lets a server that is still set up to acknowledge reach the primary, while the
// new standby can't. That one would lack whatever the former acknowledges.
func formerStandbyReturns(b *bed, _, _ string) {
	primary, former, next := b.roles()
	b.signalServer(former, syscall.SIGSTOP)
	b.must(b.SignalDaemon(former, syscall.SIGSTOP))
	b.await(next+" is the standby", func() bool { return b.databaseStatus(primary).Standby == next })
	b.recreatesLockedAccount(primary)
	b.heartbeats(primary, 2)
	b.must(b.Cut(lab.Between(primary, next)...))
	time.Sleep(2 * time.Second) // what was acknowledged before the cut arrives
	committed := b.lastHeartbeat(primary)
	b.signalServer(former, syscall.SIGCONT)
	b.still(4*time.Second, "by the former standby, with the new one cut off")
	if is := b.lastHeartbeat(primary); is != committed { // the hold hides that only from clients of the VIP
		b.t.Errorf("heartbeats were acknowledged, from %d to %d", committed, is)
	}
	b.must(b.Heal())
	b.must(b.SignalDaemon(former, syscall.SIGCONT))
	b.roles()
}

// recreatesLockedAccount has the primary create the account again, as it does for a new password.
func (b *bed) recreatesLockedAccount(primary string) {
	b.t.Helper()
	const locked = "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) FROM mysql.user WHERE max_updates > 0 AND repl_slave_priv = 'Y'"
	account, err := b.do(primary, locked)
	b.must(err)
	b.insist(primary, []string{"SET sql_log_bin = 0", "REVOKE REPLICATION SLAVE ON *.* FROM " + account})
	b.await(account+" is created again", func() bool {
		is, _ := b.do(primary, locked)
		return is == account
	})
}
