package db_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// noteRebuilds returns a receiver that appends the outcome of each event "rebuild" to a file of its node.
func noteRebuilds() string {
	script := filepath.Join(workshop, "note-rebuild"+unique())
	// A script that is missing fails the daemon's check of its configuration.
	_ = os.WriteFile(script, []byte("#!/bin/sh\necho $SOLEVIP_OUTCOME >>"+private+"/rebuilds\n"), 0o755)
	return "  - {script: {path: " + script + "}, events: [rebuild]}"
}

// TestAutomaticRebuilds has replicas that can't continue come back without an operator.
func TestAutomaticRebuilds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	pair, three := options{rebuilds: true}, options{alone: patient, third: true, rebuilds: true}
	for _, s := range []scenario{
		{name: "100 the log is missing, twice", o: pair, befall: logIsMissingTwice},
		{name: "101 third member is ahead, and misses the failover", o: three, befall: thirdMissesFailover(false)},
		{name: "102 third member is ahead, and misses a switch back", o: three, befall: thirdMissesFailover(true)},
	} {
		playOn(t, onAll, 0, builtIn{}, s)
	}
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "the only copy is kept", o: pair, befall: onlyCopyMissesLog})
}

// awaitAutomaticRebuild waits until a node has notified of a rebuild, and returns the old data.
func (b *bed) awaitAutomaticRebuild(node string) (kept string) {
	b.t.Helper()
	b.await(node+" is rebuilt automatically", func() bool {
		events, _ := os.ReadFile(b.file(node, "rebuilds"))
		return strings.HasPrefix(string(events), "started\n") && strings.HasSuffix(string(events), "done\n")
	})
	b.must(os.Remove(b.file(node, "rebuilds")))
	var old []string
	b.await(node+" keeps its old data", func() bool {
		old, _ = filepath.Glob(b.file(node, "data-extra-*-auto"))
		return len(old) == 1
	})
	return old[0]
}

// logIsMissingTwice first has a former primary return too late, and then the standby. The second
// rebuild waits until the old data of the first are deleted.
func logIsMissingTwice(b *bed, former, primary string) {
	staysAway := func() {
		b.more(300)
		b.purge(primary)
		b.more(300)
		b.must(b.PowerOn(former))
	}
	b.must(b.PowerOff(former))
	b.takenBy(primary)
	staysAway()
	kept := b.awaitAutomaticRebuild(former)
	b.rejoins(former, primary)

	b.must(b.PowerOff(former))
	b.withoutStandby(primary, "while its standby is off")
	staysAway()
	b.tells(former, "must first be deleted")
	b.heartbeats(primary, 5)
	if _, err := os.Stat(b.file(former, "rebuilds")); err == nil {
		b.t.Error("a rebuild began while the old data of the last one were kept")
	}
	b.must(os.RemoveAll(kept))
	b.awaitAutomaticRebuild(former)
	b.rejoins(former, primary)
}

// onlyCopyMissesLog has a replica with a table of its own return when the primary has purged its log.
// By then the primary has more tables, so only the note in the data directory shows the difference.
func onlyCopyMissesLog(b *bed, primary, standby string) {
	b.writeUnlogged(standby, "CREATE TABLE shop.closing (id INT PRIMARY KEY)")
	b.tells(standby, string(problem.OnlyCopy))
	b.heartbeats(primary, 2)
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "while its standby is off")
	b.insist(primary, []string{"CREATE TABLE shop.a (id INT PRIMARY KEY)", "CREATE TABLE shop.b (id INT PRIMARY KEY)"})
	b.more(300)
	needed := b.newestBinaryLog(primary)
	b.await("the log is purged", func() bool { // the server keeps it while it still sends it to the standby
		b.purge(primary)
		_, err := os.Stat(b.file(primary, "data", needed))
		return err != nil
	})
	b.must(b.PowerOn(standby))
	b.must(b.up(standby))
	b.tells(standby, string(problem.OnlyCopy))
	b.heartbeats(primary, 10)
	if _, err := os.Stat(b.file(standby, "rebuilds")); err == nil {
		b.t.Fatal("the only copy of a table is rebuilt")
	}
	b.writeUnlogged(standby, "DROP TABLE shop.closing")
	b.awaitAutomaticRebuild(standby)
	b.rejoins(standby, primary)
}

// thirdMissesFailover has commits reach only the third member, which is then off until the previous
// primary is the standby again. With back, that one has even become the primary again.
func thirdMissesFailover(back bool) befall {
	return func(b *bed, primary, standby string) {
		b.hasAll(third)
		b.must(b.SignalDaemon(third, syscall.SIGSTOP)) // otherwise it would replace the standby
		b.awaitSpare(primary, "")
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(time.Second)
		b.still(time.Second, "with the standby cut off")
		b.signalServer(primary, syscall.SIGKILL) // its daemon is needed for the quorum
		b.must(b.PowerOff(third))
		b.must(b.Heal())
		b.takenBy(standby)
		b.rejoins(primary, standby)
		if primary, standby = standby, primary; back {
			eased := b.easeOff(0) // a busy standby is refused
			b.succeeds(primary, "switchover", group, "--to", standby)
			eased()
			b.takenBy(standby)
			b.rejoins(primary, standby)
			primary = standby
		}
		b.must(b.PowerOn(third))
		if !b.isPostgreSQL() { // which rewinds it
			b.awaitAutomaticRebuild(third)
		}
		b.rejoins(third, primary)
		b.tailIsKept(third, primary)
	}
}
