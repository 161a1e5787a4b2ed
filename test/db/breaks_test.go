package db_test

import (
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database/proof"
)

// breakLog makes the next rotation of the binary log fail, and returns a function that removes the
// cause. The server goes on without a log until it is restarted.
func (b *bed) breakLog(primary string) (fix func()) {
	b.t.Helper()
	if b.production != nil {
		b.production.logHasGap = true
	}
	b.say(primary, tolerateLogErrors)
	inTheWay := b.file(primary, "data", "binlog.~rec~") // where the server notes the file that it is about to make
	b.must(os.MkdirAll(inTheWay+"/full", 0o755))
	if _, err := b.do(primary, b.engine.say(rotateLog)...); err == nil {
		b.t.Fatal("the binary log was rotated")
	}
	return func() { b.must(os.RemoveAll(inTheWay)) }
}

// logIsSwitchedOff leaves writes out of the log, so the standby needs a new copy even when the log
// works again.
func logIsSwitchedOff(b *bed, primary, standby string) {
	b.breakLog(primary)()
	b.saysNo(primary, standby, "from a primary without a log")
	b.withoutStandby(primary, "without a log")
	b.noSwitchover(primary, standby, "from a primary without a log")
	b.stopServer(primary) // solevip starts it again
	b.stays(primary, "after its restart")
	b.needsCopy(primary, standby, "although the log has a gap")
}

// needsCopy checks that a replica doesn't become the standby before it gets a new copy, and is a
// complete standby afterwards.
func (b *bed) needsCopy(primary, standby, when string) {
	b.t.Helper()
	b.heartbeats(primary, b.often(0, 5)) // time to pair
	b.saysNo(primary, standby, when)
	b.rebuild(standby)
	b.must(b.by.paired(b))
	b.switchover(standby)
	b.takenBy(standby)
}

func filterOnStandby(b *bed, primary, standby string) {
	b.insist(standby, b.engine.say(filterOn))
	b.saysNo(primary, standby, "with a filter")
	b.withoutStandby(primary, "with a filter")
	b.noSwitchover(primary, standby, "to a standby with a filter")
	b.stays(primary, "with a filter on the standby")
	b.insist(standby, b.engine.say(filterOff))
	b.needsCopy(primary, standby, "although its filter left rows out")
}

// filterWhileNeverAlone checks that a replication filter drops the standby, while commits keep
// waiting.
func filterWhileNeverAlone(b *bed, primary, standby string) {
	b.insist(standby, b.engine.say(filterOn))
	b.withoutStandby(primary, "with a filter")
	b.must(b.PowerOff(standby))
	time.Sleep(time.Second) // what was acknowledged before arrives
	b.still(3*ttl, "with never alone, and alone")
	b.must(b.PowerOn(standby))
	// MySQL can't be copied while commits wait.
	b.reconfigure("alone_after: never", "alone_after: 5s")
	b.never = false
	b.stays(primary, "when it may go on alone")
	b.needsCopy(primary, standby, "although its filter left rows out")
}

// reconfigure changes the file that all machines share, and reloads their daemons.
func (b *bed) reconfigure(from, to string) {
	b.t.Helper()
	b.editFile(from, to)
	for _, n := range b.Machines() {
		b.succeeds(n.Name, "reload", "-o=json")
	}
}

func (b *bed) editFile(from, to string) {
	b.t.Helper()
	text, err := os.ReadFile(b.ConfigFile())
	b.must(err)
	b.must(os.WriteFile(b.ConfigFile(), []byte(strings.Replace(string(text), from, to, 1)), 0o600))
}

// syncIsSwitchedOff switches syncing off on each server in turn. Either solevip fixes the setting,
// or the standby may not take over while it lasts. No write is missed, so no new copy is needed.
func syncIsSwitchedOff(b *bed, primary, standby string) {
	for _, node := range []string{primary, standby} {
		b.say(node, syncOff)
		b.heartbeats(primary, 2)
		if b.saysYes(standby) && b.say(node, synced) != "1" {
			b.t.Errorf("%s may take over although %s doesn't sync", standby, node)
		}
		b.stays(primary, "while "+node+" doesn't sync")
		b.say(node, syncOn)
		b.must(b.by.paired(b))
	}
}

// applierIsStopped checks that solevip restarts a stopped applier without an operator.
func applierIsStopped(b *bed, primary, standby string) {
	epoch := b.epoch(primary)
	b.say(standby, holdApplier)
	b.more(100)
	b.hasAll(standby)
	b.awaitStandbyAgain(primary)
	b.sameEpoch(primary, epoch)
}

// applierIsBlocked lasts as long as a backup on the standby holds its lock. A large backlog
// prevents a prompt failover.
func applierIsBlocked(b *bed, primary, standby string) {
	_, release := b.block(primary, standby)
	b.growBacklog(primary)
	b.heartbeats(primary, int(proof.CatchUpTime/heartbeat))
	b.awaitVerdict(false, "the backlog is too large", "arb")
	b.await("no machine says that a standby that applies nothing may take over",
		func() bool { return !b.saysYes(standby) })
	b.noSwitchover(primary, standby, "to a standby that applies nothing")
	b.stays(primary, "while the standby applies nothing")
	release()
}

// hasAll waits until a replica has applied every write that was acknowledged so far.
func (b *bed) hasAll(node string) {
	b.t.Helper()
	acks := b.acked()
	b.await(node+" has every acknowledged write", func() bool {
		time.Sleep(50 * time.Millisecond) // to read all rows keeps the server from applying
		return len(b.rows(node).lost(acks)) == 0
	})
}
