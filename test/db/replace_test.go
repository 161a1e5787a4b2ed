package db_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestReplacement has a third member replace the synchronous standby. It logs the clients' pauses.
func TestReplacement(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	three := options{third: true}
	never := options{third: true, alone: "never", answer: patience}
	playOn(t, onAll, 0, builtIn{}, scenario{name: "70 standby out of service", o: three, befall: standbyOutOfService})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "71 standby dies", o: three, befall: standbyDies})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "72 switchover to each member", o: three, befall: switchoverToSpare})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "73 primary dies during a replacement", o: options{third: true, alone: patient}, befall: primaryDiesInReplacement})
	playOn(t, 0, onAll, builtIn{}, scenario{name: "74 replacements, never alone", o: never, befall: inTurn(standbyDies, switchoverToSpare)})
}

// roles waits until the primary has a proved standby, and a spare.
func (b *bed) roles() (primary, standby, spare string) {
	b.t.Helper()
	b.whole()
	b.await("all three members replicate", func() bool {
		d := b.databaseStatus("arb")
		primary, standby, spare = d.Primary, d.Standby, d.Spare
		return mayTakeOver(d, standby) && spare != "" && spare != standby
	})
	return primary, standby, spare
}

func (b *bed) awaitSpare(primary, want string) {
	b.t.Helper()
	b.await(fmt.Sprintf("the spare is %q", want), func() bool {
		d := b.databaseStatus(primary)
		return d.Primary == primary && d.Spare == want
	})
}

// logged returns a function that reports whether a node has logged a text since this call.
func (b *bed) logged(node string) func(text string) bool {
	before, err := os.ReadFile(b.Log(node))
	b.must(err)
	return func(text string) bool {
		after, err := os.ReadFile(b.Log(node))
		b.must(err)
		return bytes.Contains(after[len(before):], []byte(text))
	}
}

// replaces checks that a fault of the standby makes the spare the standby, with commits waiting throughout.
func (b *bed) replaces(what string, fault func(standby string)) (former string) {
	b.t.Helper()
	primary, standby, spare := b.roles()
	b.heartbeats(primary, 3)
	from, logged := now(), b.logged(primary)
	fault(standby)
	time.Sleep(2 * time.Second) // asking for the status would take the processor from the replacement
	b.await(spare+" may take over", func() bool { return mayTakeOver(b.databaseStatus(primary), spare) })
	b.stays(primary, "after a replacement")
	if logged("commits become asynchronous") {
		b.t.Errorf("%s: commits became asynchronous", what)
	}
	b.t.Logf("%s: clients paused for %v", what, outage(b.acked(), from, now()).Length().Round(time.Millisecond))
	return standby
}

func standbyOutOfService(b *bed, _, _ string) {
	defer b.pauseBackups()() // a planned replacement waits for their locks
	for range b.often(1, 4) {
		former := b.replaces("out of service", func(standby string) { b.mustAsk("arb", "node", "standby", standby, "--reason", "new memory", "--yes") })
		b.hasAll(former)
		b.mustAsk("arb", "node", "online", former)
	}
}

func standbyDies(b *bed, _, _ string) {
	for range b.often(1, 3) {
		b.replaces("power cut", func(standby string) { b.must(b.PowerOff(standby)) })
	}
	if *all {
		b.replaces("server killed", func(standby string) { b.signalServer(standby, syscall.SIGKILL) })
		b.signalServer(b.replaces("server frozen", func(standby string) { b.signalServer(standby, syscall.SIGSTOP) }), syscall.SIGCONT)
	}
}

func switchoverToSpare(b *bed, _, _ string) {
	defer b.pauseBackups()() // a switchover is refused while they block replay
	for range b.often(1, 4) {
		primary, standby, spare := b.roles()
		if *all {
			b.succeeds("arb", "switchover", group, "--to", spare, "--dry-run")
			b.keepsStandby(primary, standby, 1, "after a dry run")
		}
		from := now()
		if err := b.Switchover(b.t.Context(), spare); err != nil {
			if !strings.Contains(err.Error(), "replay") { // that can lag on a busy machine
				b.t.Fatal(err)
			}
			b.switchover(spare)
		}
		b.takenBy(spare)
		b.t.Logf("switchover to %s: clients paused for %v", spare, outage(b.acked(), from, now()).Length().Round(time.Millisecond))
	}
}

// primaryDiesInReplacement cuts the power after each step. The standby is cut off from the primary, so
// it lacks whatever the nominee acknowledges.
func primaryDiesInReplacement(b *bed, _, _ string) {
	var outcomes []string
	for _, step := range []string{"silent", "replacing", "dropped", "proving", "acknowledged", "proved"} {
		primary, standby, spare := b.roles()
		ofPrimary, ofSpare := b.logged(primary), b.logged(spare)
		b.must(b.Cut(lab.Between(primary, standby)...))
		cut := now()
		reached := map[string]func() bool{
			"silent":    func() bool { return time.Since(cut) > 200*time.Millisecond },
			"replacing": func() bool { return ofPrimary("replacing the synchronous standby") },
			"dropped":   func() bool { return ofSpare("starting or resuming replication") },
			"proving":   func() bool { return ofPrimary("enabling synchronous replication") },
			"acknowledged": func() bool {
				return ofSpare("starting or resuming replication") && b.since(cut.Add(400*time.Millisecond)) > 0
			},
			"proved": func() bool { return b.databaseStatus("arb").Standby == spare },
		}[step]
		for ; !reached(); time.Sleep(time.Millisecond) {
			if time.Since(cut) > patience {
				b.t.Fatalf("the replacement did not reach the step %q", step)
			}
		}
		b.must(b.PowerOff(primary))
		b.must(b.Heal())
		time.Sleep(2 * ttl)
		outcome := "failed over"
		if d := b.databaseStatus("arb"); d.Primary == primary && d.Standby == "" {
			outcome = "stayed down"
			b.still(ttl, "although no standby was proved")
			b.must(b.PowerOn(primary))
			b.takenBy(primary)
		}
		next := b.flows("after the step " + step)
		if v := b.judged(next); v.lost > 0 || v.vanished > 0 {
			b.t.Fatalf("after the step %q, %s lacks %d acknowledged writes and %d that were read", step, next, v.lost, v.vanished)
		}
		b.t.Logf("%s died after the step %q: the group %s, and %s is the primary", primary, step, outcome, next)
		outcomes = append(outcomes, outcome)
	}
	if !slices.Contains(outcomes, "stayed down") || outcomes[len(outcomes)-1] != "failed over" {
		b.t.Errorf("the outcomes were %q", outcomes)
	}
}
