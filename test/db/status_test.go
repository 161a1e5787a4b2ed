package db_test

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
)

// heartbeat is how often the writer commits one.
const heartbeat = time.Second

// databaseStatus is what db status says of the group.
type databaseStatus api.Database

func (d databaseStatus) String() string {
	text, _ := json.Marshal(d) // it came from JSON
	return string(text)
}

// Status asks a daemon at its control socket. Scenarios poll it, and a new process for each
// question would take more processor time than the daemons do.
func (b *bed) Status(ctx context.Context, node string) (api.Status, error) {
	client, _ := b.daemons.LoadOrStore(node, api.NewClient(b.RunDir(node)))
	return client.(*api.Client).Status(ctx)
}

// databaseStatus asks a node. The result is empty when its daemon gives no answer.
func (b *bed) databaseStatus(asked string) databaseStatus {
	s, err := b.Status(b.t.Context(), asked)
	if d := lab.GroupOf(s).Database; err == nil && d != nil {
		return databaseStatus(*d)
	}
	return databaseStatus{}
}

// printedStatus is [bed.databaseStatus] as the command line prints it.
func (b *bed) printedStatus(asked string) databaseStatus {
	out, _ := b.Ask(b.t.Context(), asked, "", "db", "status", "-o", "json") // the exit code repeats the answer
	var all map[string]databaseStatus
	_ = json.Unmarshal([]byte(out), &all)
	return all[group]
}

// mayTakeOver reports whether a status says so of a node that isn't the writer.
func mayTakeOver(d databaseStatus, node string) bool {
	return d.Primary != node && slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == node && n.MayTakeOver })
}

// lastHeartbeat is the number that a server has, or 0.
func (b *bed) lastHeartbeat(node string) int {
	out, _ := b.do(node, b.engine.say(heartbeatNumber)...)
	n, _ := strconv.Atoi(out)
	return n
}

// heartbeats waits for the time that n heartbeats take, and on a busy machine until the primary has
// committed them. There are none while commits wait, so it gives up after three more seconds.
func (b *bed) heartbeats(primary string, n int) {
	from, first := time.Now(), b.lastHeartbeat(primary)
	due := time.Duration(n) * heartbeat
	time.Sleep(due - time.Since(from))
	for b.lastHeartbeat(primary) < first+n && time.Since(from) < due+3*time.Second {
		time.Sleep(50 * time.Millisecond)
	}
}

// saysYes reports whether any machine says that a node may take over.
func (b *bed) saysYes(node string) bool {
	for _, n := range b.Machines() {
		if b.Powered(n.Name) && mayTakeOver(b.printedStatus(n.Name), node) {
			return true
		}
	}
	return false
}

// saysNo checks that no machine says that the standby may take over, two heartbeats after a change
// and one heartbeat later.
func (b *bed) saysNo(primary, standby, when string) {
	b.t.Helper()
	for _, n := range []int{2, 1} {
		if b.heartbeats(primary, n); b.saysYes(standby) {
			b.t.Fatalf("%s may take over %s: %v", standby, when, b.databaseStatus(primary))
		}
	}
}

// withoutStandby waits until the ledger names no standby.
func (b *bed) withoutStandby(primary, when string) {
	b.t.Helper()
	b.await("the ledger names no standby "+when, func() bool {
		d := b.databaseStatus("arb")
		return d.Primary == primary && d.Standby == ""
	})
}

// keepsStandby checks that the ledger names the same standby for the given number of heartbeats,
// and that the standby may take over in the end.
func (b *bed) keepsStandby(primary, standby string, heartbeats int, when string) {
	b.t.Helper()
	for range heartbeats {
		b.heartbeats(primary, 1)
		if d := b.databaseStatus(primary); d.Primary != "" && (d.Primary != primary || d.Standby != standby) {
			b.t.Fatalf("%s is not the standby of %s any more %s: %v", standby, primary, when, d)
		}
	}
	b.must(b.by.paired(b))
}

// noSwitchover checks that a switchover is refused, and that nothing moves.
func (b *bed) noSwitchover(primary, standby, when string) {
	b.t.Helper()
	epoch := b.epoch(primary)
	if out, err := b.ask(primary, "switchover", group, "--to", standby); err == nil {
		b.t.Fatalf("the group was switched over %s: %s", when, out)
	}
	b.sameEpoch(primary, epoch)
}

// rebuild gives a node a new copy, as soon as its daemon is ready for that.
func (b *bed) rebuild(node string) {
	b.t.Helper()
	b.succeeds(node, "db", "rebuild", group)
}

// succeeds repeats a command until it does.
func (b *bed) succeeds(node string, args ...string) {
	b.t.Helper()
	b.await(args[0]+" "+args[1]+" succeeds on "+node, func() bool {
		if err := b.command(node, args...); err != nil {
			time.Sleep(time.Second)
			return false
		}
		return true
	})
}

// insist repeats statements that solevip's own steps may get in the way of.
func (b *bed) insist(node string, statements []string) {
	b.t.Helper()
	var last error
	if b.awaited("", func() bool { _, last = b.do(node, statements...); return last == nil }) != nil {
		b.t.Fatal(last)
	}
}
