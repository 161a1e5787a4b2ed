package db_test

import (
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestDeposed ends a primary that was replaced without a fence, and spares the servers that were not.
func TestDeposed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	lease := options{protection: underLease}
	for _, s := range []scenario{
		{name: "76 daemons restart, the deposed one without a ledger", o: lease, befall: inTurn(standbyDaemonRestarts, deposedRestartsCutOff)},
		{name: "77 deposed server is stopped without its daemon", o: lease, befall: deposedIsStopped},
		{name: "78 deposed primary returns after two moves", o: options{protection: underLease, third: true}, befall: deposedMissesAMove},
	} {
		playOn(t, onAll, 0, builtIn{}, s)
	}
}

func standbyDaemonRestarts(b *bed, primary, standby string) {
	reader, end := b.sit(b.local(standby))
	defer end()
	b.must(b.SignalDaemon(standby, syscall.SIGKILL))
	b.await("the daemon has ended", func() bool { return !b.Runs(standby) })
	b.must(b.Respawn(standby))
	b.await("it reports its server", func() bool { s := b.databaseStatus(standby).Server; return s != nil && s.Up })
	b.heartbeats(primary, 3)
	if !b.lives(reader) {
		b.t.Error("the restart has disconnected a reader of the standby")
	}
}

func deposedRestartsCutOff(b *bed, primary, standby string) {
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGKILL), func() {
		b.must(b.Cut(b.FromPeers(primary)...))
		b.opens(primary)
		b.must(b.Respawn(primary))
		b.await(primary+" is demoted without the ledger", func() bool {
			writable, _ := b.writes(b.t.Context(), primary)
			return !writable
		})
		b.must(b.Heal())
	})
}

func deposedIsStopped(b *bed, primary, standby string) {
	b.depose(primary, standby, b.signalsDaemon(primary, syscall.SIGKILL), func() {
		_, err := b.RunOn(b.t.Context(), primary, // as the unit does
			b.Binary, "db", "leave", group, "--stopping", "--run-dir", b.RunDir(primary), "--config", b.ConfigFile(), "--node", primary)
		b.must(err)
		b.stopServer(primary)
		b.must(b.Respawn(primary))
	})
}

func deposedMissesAMove(b *bed, _, _ string) {
	primary, standby, spare := b.roles()
	defer b.patientClients(primary)()
	defer b.easeOff(0)()
	logged := b.logged(spare)
	b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
	b.takenBy(standby)
	b.rejoins(spare, standby)
	defer b.pauseBackups()()
	b.succeeds(standby, "switchover", group, "--to", spare)
	b.takenBy(spare)
	b.must(b.SignalDaemon(primary, syscall.SIGCONT))
	if logged("rebuilding this replica") && !b.isPostgreSQL() { // it was ahead of the standby, and its new logs begin too late
		b.tells(primary, "don't have the transactions that this replica needs; rebuild")
		b.rebuild(primary)
	}
	b.rejoins(primary, spare)
}
