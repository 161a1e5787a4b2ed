package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
)

// group is the lab's, with the address and the database.
const group = "db"

// takenBy waits until clients write to a node's server through the virtual address.
func (b *bed) takenBy(node string) {
	b.t.Helper()
	from := now()
	b.await(node+" takes writes", func() bool {
		n := 0
		for _, a := range b.ackedSince(from) {
			if !a.past && a.sent.After(from) && a.server == node {
				n++
			}
		}
		return n >= 20
	})
}

// stays checks that clients write, and still to the same server.
func (b *bed) stays(node, when string) {
	b.t.Helper()
	if now := b.flows(when); now != node {
		b.t.Errorf("%s takes writes %s, not %s", now, when, node)
	}
}

// waited reports whether a write was acknowledged after a moment that had been sent a good while
// before.
func (b *bed) waited(until time.Time) bool {
	return slices.ContainsFunc(b.acked(), func(a ack) bool { return a.got.After(until) && a.sent.Before(until.Add(-time.Second)) })
}

// signalServer sends a signal to a machine's database server alone: to its first process, and with
// SIGSTOP and SIGCONT to those that it started, too, as a server hangs as a whole.
func (b *bed) signalServer(node string, sig syscall.Signal) {
	b.t.Helper()
	text, err := os.ReadFile(b.file(node, b.engine.pidFile()))
	b.must(err)
	pid, err := strconv.Atoi(strings.Fields(string(text))[0])
	b.must(err)
	b.must(syscall.Kill(pid, sig))
	if sig != syscall.SIGSTOP && sig != syscall.SIGCONT {
		return
	}
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	b.must(err)
	for _, text := range strings.Fields(string(children)) {
		if child, err := strconv.Atoi(text); err == nil {
			_ = syscall.Kill(child, sig) // it may have ended
		}
	}
	if sig == syscall.SIGSTOP {
		b.await("the server on "+node+" is frozen", func() bool { return isFrozen(pid) })
	}
}

// isFrozen reports whether all threads of a process have stopped. They run on until the one that
// takes the signal gets a processor.
func isFrozen(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	return !slices.ContainsFunc(threads, func(path string) bool {
		status, err := os.ReadFile(path)
		return err == nil && !strings.Contains(string(status), "State:\tT")
	})
}

// stopServer ends it as its machine's service manager would. The arguments are the command that
// MySQL's unit runs first; the other servers need none.
func (b *bed) stopServer(node string) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), node, private+"/server", "stop", b.Binary, "db", "leave", group, "--stopping", "--run-dir", b.RunDir(node))
	b.must(err)
}

// fallBehind has a server receive writes and not apply them.
func (b *bed) fallBehind(node string) {
	b.t.Helper()
	b.say(node, holdApplier)
	b.more(1000)
}

// lonePrimaryDies leaves the newest writes on a machine without power.
func (b *bed) lonePrimaryDies(primary, standby string) {
	b.t.Helper()
	b.must(b.PowerOff(standby))
	b.stays(primary, "without its standby")
	b.more(1000)
	b.must(b.PowerOff(primary))
}

// respawnLonePrimary restarts a killed daemon, as its unit would, if it died after its server was
// promoted and before that had a standby. No node may take over from it then.
func (b *bed) respawnLonePrimary(node string) {
	b.t.Helper()
	b.await("the daemon on "+node+" is gone", func() bool { return !b.Runs(node) })
	time.Sleep(ttl / 4) // what it proposed last is agreed
	s, err := b.Status(b.t.Context(), lab.Other(node))
	b.must(err)
	if data := lab.GroupOf(s).Database; data.Primary == node && data.Standby == "" && b.Powered(node) {
		b.must(b.Respawn(node))
	}
}

// neverIncomplete watches a standby that may have forgotten what it received. It may take over only
// if it has every acknowledged write, which the final check verifies.
func (b *bed) neverIncomplete(standby string) {
	b.t.Helper()
	from := now()
	time.Sleep(4 * ttl)
	b.t.Logf("%s took %d writes", standby, b.since(from))
}

// refuses checks that a server doesn't open, and that the operator hears why.
func (b *bed) refuses(node, why string) {
	b.t.Helper()
	b.still(3*ttl, "by "+node+", which lacks some")
	b.tells(node, why)
}

// ask gives solevip a command on a machine.
func (b *bed) ask(node string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(b.t.Context(), b.patience(), fmt.Errorf("%v took more than %v", args, b.patience()))
	defer cancel()
	return b.RunOn(ctx, node, slices.Concat([]string{b.Binary}, args, []string{"--run-dir", b.RunDir(node)})...)
}

// command is one whose output is for the log.
func (b *bed) command(node string, args ...string) error {
	out, err := b.ask(node, args...)
	b.t.Logf("solevip %s on %s:\n%s", strings.Join(args, " "), node, out)
	return err
}

func (b *bed) mustAsk(node string, args ...string) string {
	b.t.Helper()
	out, err := b.ask(node, args...)
	b.must(err)
	return out
}

// tells waits until an operator who looks at the status reads a word.
func (b *bed) tells(node, word string) {
	b.t.Helper()
	var out string
	err := b.awaited(fmt.Sprintf("the status on %s says %q", node, word), func() bool {
		one, _ := b.ask(node, "status")
		other, _ := b.ask(node, "db", "status")
		out = one + other
		return strings.Contains(out, word)
	})
	if err != nil {
		b.t.Errorf("%v, but:\n%s", err, out)
	}
}

func (b *bed) epoch(node string) uint64 {
	b.t.Helper()
	s, err := b.Status(b.t.Context(), node)
	b.must(err)
	return lab.GroupOf(s).Epoch
}

// sameEpoch checks that the group didn't move, not even there and back.
func (b *bed) sameEpoch(node string, before uint64) {
	b.t.Helper()
	if after := b.epoch(node); after != before {
		b.t.Errorf("epoch %d, before: %d", after, before)
	}
}

// switchover moves the group as planned. On a busy machine the partner's proof may lapse for a
// moment, or its applier fall behind, so a refusal is followed by another attempt under less load. A
// move that began must succeed. In production a backup may be in the way, and the operator then lets it end.
func (b *bed) switchover(to string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeoutCause(b.t.Context(), b.patience(), fmt.Errorf("a switchover took more than %v", b.patience()))
	defer cancel()
	err := b.Switchover(ctx, to)
	for ; err != nil && (strings.Contains(err.Error(), to+" can't take over "+group) || strings.Contains(err.Error(), " writes in time: ")); err = b.Switchover(ctx, to) {
		b.t.Logf("refused: %v", err)
		if !b.measured { // a longer pause would count as an outage
			defer b.easeOff(0)()
		}
		b.must(b.by.paired(b))
		if strings.Contains(err.Error(), "backup") {
			defer b.pauseBackups()()
		}
	}
	if err != nil && b.backsUp() && strings.Contains(err.Error(), "was not done") {
		b.t.Logf("refused: %v", err)
		defer b.pauseBackups()()
		b.switchover(to)
		return
	}
	b.must(err)
}

// begin says something that takes long, and returns how to end it.
func (b *bed) begin(node string, what phrase) (end func()) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	db := b.engine.open("root", b.dialer(node))
	conn, err := db.Conn(ctx)
	b.must(err)
	said := b.engine.say(what)
	for _, s := range said[:len(said)-1] {
		_, err := conn.ExecContext(ctx, s)
		b.must(err)
	}
	done := make(chan struct{})
	go func() { defer close(done); conn.ExecContext(ctx, said[len(said)-1]) }()
	time.Sleep(500 * time.Millisecond) // it has begun; nothing says so
	return func() { cancel(); <-done; conn.Close(); db.Close() }
}

// dialer connects to the local socket of a machine's server.
func (b *bed) dialer(node string) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "unix", b.file(node, b.engine.socket()))
	}
}

// local are connections of the administrator, who sits on the machine.
func (b *bed) local(node string) *sql.DB { return b.engine.open("root", b.dialer(node)) }

// writeSecretly has an administrator write to the server of a machine that is not in the network,
// and shut it down.
func (b *bed) writeSecretly(node string) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), node, slices.Concat([]string{private + "/server", "start"}, b.engine.aloneOptions())...)
	b.must(err)
	b.must(b.up(node))
	b.say(node, secretWrite)
	b.stopServer(node)
}

// meddle changes a setting that the guarantee depends on, and cuts the standby off at once. The
// standby lacks writes afterwards, so it must be dropped and must not take over.
func (b *bed) meddle(primary, standby string, what phrase) {
	b.t.Helper()
	b.say(primary, what)
	b.must(b.Cut(lab.Between(primary, standby)...))
	began := now()
	b.withoutStandby(primary, "when commits may end without it")
	b.t.Logf("alone after %v", now().Sub(began).Round(time.Millisecond))
	time.Sleep(3 * time.Second)
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.neverIncomplete(standby)
}

// whole gives all machines their power, cables and daemons back, and waits until the partner may
// take over.
func (b *bed) whole() {
	b.t.Helper()
	b.must(b.Heal())
	for _, n := range b.Machines() {
		switch {
		case !b.Powered(n.Name):
			b.must(b.PowerOn(n.Name))
		case b.Program != lab.Solevip:
		case b.Runs(n.Name):
			b.SignalDaemon(n.Name, syscall.SIGCONT)
		default:
			b.must(b.Respawn(n.Name))
		}
	}
	b.must(b.by.paired(b))
}

// catchesUp waits until the standby has applied what the primary wrote alone, as long as it makes
// progress.
func (b *bed) catchesUp(primary, standby string) {
	b.t.Helper()
	defer b.easeOff(0)()
	for has := 0; has < b.lastHeartbeat(primary)-2; {
		b.await(standby+" applies a newer heartbeat", func() bool {
			time.Sleep(time.Second)
			was := has
			has = max(has, b.lastHeartbeat(standby))
			return has > was
		})
	}
}

// often is how often something is done, without -db.all and with it.
func (b *bed) often(short, long int) int {
	if *all {
		return long
	}
	return short
}

// promotesAlone waits until the last primary accepts writes after it has returned without the other
// member. On a virtual machine nothing proves then that its former boot is over. So the status must
// name the command, on the arbiter too, and an operator runs it.
func (b *bed) promotesAlone(primary string) {
	b.t.Helper()
	var g api.Group
	b.await(primary+" holds the group, or it is blocked", func() bool {
		s, err := b.Status(b.t.Context(), "arb")
		g = lab.GroupOf(s)
		back := b.Runs(primary) && err == nil
		if back && g.Blocked == "" {
			s, err = b.Status(b.t.Context(), primary)
			return err == nil && lab.GroupOf(s).Up
		}
		return back
	})
	if g.Blocked != "" {
		if !strings.HasSuffix(g.Blocked, "solevip fence confirm "+primary) {
			b.t.Errorf("the status doesn't name the command: %s", g.Blocked)
		}
		b.mustAsk(primary, "fence", "confirm", primary, "--reason", "it runs nowhere else", "--yes-i-mean", primary)
	}
	b.flows("with the last primary back")
}

// isComplete ends the test unless the server that takes writes has every acknowledged one.
func (b *bed) isComplete(primary string) {
	b.t.Helper()
	if v := b.judged(primary); v.lost > 0 {
		b.t.Fatalf("%s lacks %d of %d acknowledged writes", primary, v.lost, v.acked)
	}
}
