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

// standing is what db status says of the group.
type standing api.Database

func (d standing) String() string {
	text, _ := json.Marshal(d) // it came from JSON
	return string(text)
}

// Status asks a daemon at its control socket. Scenarios poll it, and a new process for each
// question would take more processor time than the daemons do.
func (b *bed) Status(ctx context.Context, node string) (api.Status, error) {
	client, _ := b.daemons.LoadOrStore(node, api.NewClient(b.RunDir(node)))
	return client.(*api.Client).Status(ctx)
}

// standing asks a node. The result is empty when its daemon gives no answer.
func (b *bed) standing(asked string) standing {
	s, err := b.Status(b.t.Context(), asked)
	if d := lab.GroupOf(s).Database; err == nil && d != nil {
		return standing(*d)
	}
	return standing{}
}

// printedStanding is [bed.standing] as the command line prints it.
func (b *bed) printedStanding(asked string) standing {
	out, _ := b.Ask(b.t.Context(), asked, "", "db", "status", "-o", "json") // the exit code repeats the answer
	var all map[string]standing
	_ = json.Unmarshal([]byte(out), &all)
	return all[group]
}

// mayTakeOver reports whether a status says so of a node that isn't the writer.
func mayTakeOver(d standing, node string) bool {
	return d.Writer != node && slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == node && n.MayTakeOver })
}

// lastHeartbeat is the number that a server has, or 0.
func (b *bed) lastHeartbeat(node string) int {
	out, _ := b.do(node, b.engine.say(heartbeatNumber)...)
	n, _ := strconv.Atoi(out)
	return n
}

// heartbeats waits for the time of so many, and on a busy machine until the writer has committed
// them. While commits wait there are none, so three more seconds end the wait, too.
func (b *bed) heartbeats(writer string, n int) {
	from, first := time.Now(), b.lastHeartbeat(writer)
	due := time.Duration(n) * heartbeat
	time.Sleep(due - time.Since(from))
	for b.lastHeartbeat(writer) < first+n && time.Since(from) < due+3*time.Second {
		time.Sleep(50 * time.Millisecond)
	}
}

// saysYes reports whether any machine says that a node may take over.
func (b *bed) saysYes(node string) bool {
	for _, n := range b.Machines() {
		if b.Powered(n.Name) && mayTakeOver(b.printedStanding(n.Name), node) {
			return true
		}
	}
	return false
}

// saysNo checks that no machine says that the partner may take over, two heartbeats after a change
// and one heartbeat later.
func (b *bed) saysNo(writer, partner, when string) {
	b.t.Helper()
	for _, n := range []int{2, 1} {
		if b.heartbeats(writer, n); b.saysYes(partner) {
			b.t.Fatalf("%s may take over %s: %v", partner, when, b.standing(writer))
		}
	}
}

// unpaired waits until the ledger names no partner.
func (b *bed) unpaired(writer, when string) {
	b.t.Helper()
	b.await("the ledger names no partner "+when, func() bool {
		d := b.standing("arb")
		return d.Writer == writer && d.Partner == ""
	})
}

// keepsPartner checks for so many heartbeats that the ledger names the same partner, and that it may
// take over in the end.
func (b *bed) keepsPartner(writer, partner string, heartbeats int, when string) {
	b.t.Helper()
	for range heartbeats {
		b.heartbeats(writer, 1)
		if d := b.standing(writer); d.Writer != "" && (d.Writer != writer || d.Partner != partner) {
			b.t.Fatalf("%s is not the partner of %s any more %s: %v", partner, writer, when, d)
		}
	}
	b.must(b.by.paired(b))
}

// noSwitchover checks that a switchover is refused, and that nothing moves.
func (b *bed) noSwitchover(writer, partner, when string) {
	b.t.Helper()
	epoch := b.epoch(writer)
	if out, err := b.ask(writer, "switchover", group, "--to", partner); err == nil {
		b.t.Fatalf("the group was switched over %s: %s", when, out)
	}
	b.sameEpoch(writer, epoch)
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
