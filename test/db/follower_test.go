package db_test

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestFollower keeps a healthy member from the new primary's port. No commit may be acknowledged
// until it has connected, or alone_after has passed.
func TestFollower(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const long = "1m"
	for _, s := range []scenario{
		{name: "110 a failover waits for the third member", o: options{third: true, alone: long}, befall: awaitsThird},
		{name: "111 a pair waits after a switchover and a restart", o: options{alone: long},
			befall: inTurn(awaitsPrevious, awaitsStandbyAgain)},
		{name: "112 the wait for a follower ends", o: options{alone: "3s"}, befall: awaitsInVain},
	} {
		playOn(t, onAll, 0, builtIn{}, s)
	}
}

// refuseLogins resets all connections of a node to the other database servers.
func (b *bed) refuseLogins(node string) (end func()) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), node, "nft", fmt.Sprintf(`add table ip test
		add chain ip test out { type filter hook output priority 0; }
		add rule ip test out oifname != lo tcp dport %s reject with tcp reset`, b.engine.port()))
	b.must(err)
	return func() {
		_, err := b.RunOn(b.t.Context(), node, "nft", "delete table ip test")
		b.must(err)
	}
}

// awaitsFollower checks that a move ends in a primary that acknowledges nothing, also after a reload,
// until the follower can connect.
func (b *bed) awaitsFollower(primary, follower string, move func()) {
	b.t.Helper()
	logged := b.logged(primary)
	admit := b.refuseLogins(follower)
	move()
	b.await("commits on "+primary+" wait", func() bool { return logged("commits wait until another member") })
	promoted := now()
	time.Sleep(2 * time.Second)
	b.mustAsk(primary, "reload")
	time.Sleep(2 * time.Second)
	if slices.ContainsFunc(b.acked(), func(a ack) bool { return a.server == primary && a.sent.After(promoted) }) {
		b.t.Errorf("%s acknowledged a commit before %s could connect", primary, follower)
	}
	admit()
	b.takenBy(primary)
	b.await(follower+" is the standby", func() bool { return b.databaseStatus(primary).Standby == follower })
	if logged("commits become asynchronous") {
		b.t.Errorf("commits on %s became asynchronous", primary)
	}
}

// awaitsThird lets the third member fall behind first. One that is ahead of the standby needs a rebuild.
func awaitsThird(b *bed, _, _ string) {
	primary, standby, third := b.roles()
	b.awaitsFollower(standby, third, func() {
		b.more(20)
		b.must(b.PowerOff(primary))
	})
}

func awaitsPrevious(b *bed, primary, standby string) {
	b.awaitsFollower(standby, primary, func() { b.switchover(standby) })
}

// awaitsStandbyAgain kills the server of a primary whose standby is out of service, so that it is
// promoted again.
func awaitsStandbyAgain(b *bed, _, _ string) {
	primary := b.primaryNode()
	standby := lab.Other(primary)
	b.mustAsk("arb", "node", "standby", standby, "--reason", "new memory", "--yes")
	b.awaitsFollower(primary, standby, func() { b.signalServer(primary, syscall.SIGKILL) })
	b.mustAsk("arb", "node", "online", standby)
}

func awaitsInVain(b *bed, primary, standby string) {
	defer b.refuseLogins(primary)()
	b.switchover(standby)
	b.takenBy(standby)
	if d := b.databaseStatus(standby); d.Standby != "" {
		b.t.Errorf("%s is the standby, and can't connect", d.Standby)
	}
}
