package db_test

import (
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database/proof"
)

// breakLog makes the next rotation of the binary log fail, and returns how to mend that. The server
// then goes on without a log until it is restarted.
func (b *bed) breakLog(writer string) (mend func()) {
	b.t.Helper()
	if b.production != nil {
		b.production.logHasGap = true
	}
	b.say(writer, tolerateLogErrors)
	inTheWay := b.file(writer, "data", "binlog.~rec~") // where the server notes the file that it is about to make
	b.must(os.MkdirAll(inTheWay+"/full", 0o755))
	if _, err := b.do(writer, b.engine.say(rotateLog)...); err == nil {
		b.t.Fatal("the binary log was rotated")
	}
	return func() { b.must(os.RemoveAll(inTheWay)) }
}

// logIsSwitchedOff leaves writes out of the log, so the partner needs a new copy even when the log
// works again.
func logIsSwitchedOff(b *bed, writer, partner string) {
	b.breakLog(writer)()
	b.saysNo(writer, partner, "from a writer without a log")
	b.unpaired(writer, "without a log")
	b.noSwitchover(writer, partner, "from a writer without a log")
	b.stopServer(writer) // solevip starts it again
	b.stays(writer, "after its restart")
	b.needsCopy(writer, partner, "although the log has a gap")
}

// needsCopy checks that a replica is no partner before it got a new copy, and a complete one after.
func (b *bed) needsCopy(writer, partner, when string) {
	b.t.Helper()
	b.heartbeats(writer, b.often(0, 5)) // time to pair
	b.saysNo(writer, partner, when)
	b.rebuild(partner)
	b.must(b.by.paired(b))
	b.switchover(partner)
	b.takenBy(partner)
}

func filterOnPartner(b *bed, writer, partner string) {
	b.insist(partner, b.engine.say(filterOn))
	b.saysNo(writer, partner, "with a filter")
	b.unpaired(writer, "with a filter")
	b.noSwitchover(writer, partner, "to a partner with a filter")
	b.stays(writer, "with a filter on the partner")
	b.insist(partner, b.engine.say(filterOff))
	b.needsCopy(writer, partner, "although its filter left rows out")
}

// filterWhileNeverAlone ends the partnership, and not the wait.
func filterWhileNeverAlone(b *bed, writer, partner string) {
	b.insist(partner, b.engine.say(filterOn))
	b.unpaired(writer, "with a filter")
	b.must(b.PowerOff(partner))
	time.Sleep(time.Second) // what was acknowledged before arrives
	b.still(3*ttl, "with never alone, and alone")
	b.must(b.PowerOn(partner))
	// MySQL can't be copied while commits wait.
	b.reconfigure("alone_after: never", "alone_after: 5s")
	b.never = false
	b.stays(writer, "when it may go on alone")
	b.needsCopy(writer, partner, "although its filter left rows out")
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

// syncIsSwitchedOff does that on each server in turn. Either solevip mends it, or the partner may not
// take over while it lasts. No write is missed, so no new copy is needed.
func syncIsSwitchedOff(b *bed, writer, partner string) {
	for _, node := range []string{writer, partner} {
		b.say(node, syncOff)
		b.heartbeats(writer, 2)
		if b.saysYes(partner) && b.say(node, synced) != "1" {
			b.t.Errorf("%s may take over although %s doesn't sync", partner, node)
		}
		b.stays(writer, "while "+node+" doesn't sync")
		b.say(node, syncOn)
		b.must(b.by.paired(b))
	}
}

// applierIsStopped is mended without a person.
func applierIsStopped(b *bed, writer, partner string) {
	epoch := b.epoch(writer)
	b.say(partner, holdApplier)
	b.more(100)
	b.hasAll(partner)
	b.keepsPairing(writer)
	b.sameEpoch(writer, epoch)
}

// applierIsBlocked lasts as long as a backup on the partner holds its lock. A large backlog
// prevents a prompt failover.
func applierIsBlocked(b *bed, writer, partner string) {
	_, release := b.block(writer, partner)
	b.growBacklog(writer)
	b.heartbeats(writer, int(proof.CatchUpTime/heartbeat))
	b.awaitVerdict(false, "the backlog is too large", "arb")
	b.await("no machine says that a partner that applies nothing may take over", func() bool { return !b.saysYes(partner) })
	b.noSwitchover(writer, partner, "to a partner that applies nothing")
	b.stays(writer, "while the partner applies nothing")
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
