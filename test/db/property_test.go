package db_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// usualSeed begins three rounds of which one must say yes, and one must say no. Choose it anew after
// an edit of the lists below.
const usualSeed = 40

var (
	firstSeed = flag.Uint64("db.from", usualSeed, "the first seed of TestMayTakeOver")
	seedCount = flag.Int("db.seeds", 0, "how many seeds TestMayTakeOver plays (default 3, and 45 with -db.all)")
)

// change is something that somebody does to a running pair.
type change struct {
	name string
	on   kinds
	// harmless says that the partner must be able to take over after it, sooner or later.
	harmless bool
	do       befall
}

func onPrimary(what phrase) befall {
	return func(b *bed, primary, _ string) { b.insist(primary, b.engine.say(what)) }
}

func onStandby(what phrase) befall {
	return func(b *bed, _, standby string) { b.insist(standby, b.engine.say(what)) }
}

var extraClients = []change{
	{"a reader of the log", onAll, true, func(b *bed, primary, _ string) { b.startReader(toolHost, primary) }},
	{"a reader on the standby's machine", onAll, true,
		func(b *bed, primary, standby string) { b.startReader(standby, primary) }},
	{"a stranger that acknowledges", onAll, true, func(b *bed, primary, standby string) { b.startAnswering(primary, standby) }},
	{"a started backup of the standby", onAll, true,
		func(b *bed, primary, standby string) { b.startBackup(primary, standby) }},
}

var settingChanges = []change{
	{"a lock in the applier's way", onPostgreSQL, false, func(b *bed, primary, standby string) {
		// A standby whose applier waits can't take the new name that a stranger has cost it, and the next commit would wait.
		b.heartbeats(primary, 2)
		b.await(standby+" may take over", func() bool { return mayTakeOver(b.databaseStatus(primary), standby) })
		b.t.Cleanup(b.begin(standby, blockApplier))
		b.say(primary, meetBlock)
	}},
	{"a row in the applier's way", withBinaryLog, false, func(b *bed, primary, standby string) {
		b.insist(standby, b.engine.say(spoilReplica))
		b.say(primary, spoilPrimary)
	}},
	{"an administrator's write on the standby", withBinaryLog, false,
		func(b *bed, _, standby string) { b.say(standby, secretWrite) }},
	{"clients that don't wait", onPostgreSQL, false, onPrimary(clientsDontWait)},
	{"no log", withBinaryLog, false, func(b *bed, primary, _ string) { b.breakLog(primary)() }},
	{"a filter", withBinaryLog, false, onStandby(filterOn)},
	{"a delayed applier", onAll, false, onStandby(delayApplier)},
	{"a stopped applier", onAll, true, onStandby(holdApplier)},
	{"a restart of replication", onAll, true, onStandby(bounceCopy)},
	{"a standby that doesn't acknowledge", onAll, false, onStandby(stopAnswering)},
	{"no sync on the standby", onAll, false, onStandby(syncOff)},
	{"no sync on the primary", onAll, false, onPrimary(syncOff)},
	{"a short wait", onAll, false, onPrimary(waitBriefly)},
	{"no wait", onAll, false, onPrimary(waitOff)},
	{"a crash of the standby's server", onAll, true,
		func(b *bed, _, standby string) { b.signalServer(standby, syscall.SIGKILL) }},
}

var linkChanges = []change{
	{"a link that was cut for a second", onAll, true, func(b *bed, primary, standby string) {
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(time.Second)
		b.must(b.Heal())
	}},
	{"a lossy link", onAll, false, func(b *bed, primary, standby string) { b.must(b.Cut(lab.Lossy(primary, standby, 10)...)) }},
	{"no link to the arbiter", onAll, false, func(b *bed, _, standby string) { b.must(b.Cut(lab.Between(standby, "arb")...)) }},
	{"a firewall against replication", onAll, false, func(b *bed, primary, standby string) {
		n, _ := lab.NodeNamed(standby)
		_, err := b.RunOn(b.t.Context(), primary, "nft", fmt.Sprintf(
			"add table ip test; add chain ip test out { type filter hook output priority 0; }; add rule ip test out ip daddr %s tcp sport %s drop", n.Addr, b.engine.port()))
		b.must(err)
	}},
	{"no link to the standby", onAll, false,
		func(b *bed, primary, standby string) { b.must(b.Cut(lab.OneWay(primary, standby)...)) }},
}

// round is all that a seed decides.
type round struct {
	kind    kinds
	o       options
	changes []change
	asked   string // the machine whose status counts
}

// roundOf keeps the order of the lists: changes that need commits to end come before those that stop
// them.
func roundOf(seed uint64) round {
	dice := rand.New(rand.NewPCG(seed, 0))
	r := round{kind: eachKind[seed%uint64(len(eachKind))], asked: lab.Nodes[dice.IntN(len(lab.Nodes))].Name}
	r.o = options{alone: []string{patient, "never"}[dice.IntN(2)], names: dice.IntN(2) == 0}
	gentle := dice.IntN(3) == 0
	draw := func(from []change, n int) {
		possible := slices.DeleteFunc(slices.Clone(from), func(c change) bool { return c.on&r.kind == 0 || gentle && !c.harmless })
		for _, i := range slices.Sorted(slices.Values(dice.Perm(len(possible))[:n])) {
			r.changes = append(r.changes, possible[i])
		}
	}
	draw(extraClients, dice.IntN(3))
	draw(settingChanges, 1+dice.IntN(2))
	draw(linkChanges, dice.IntN(2))
	return r
}

func (r round) harmless() bool {
	return !slices.ContainsFunc(r.changes, func(c change) bool { return !c.harmless })
}

func (r round) String() string {
	var names []string
	for _, c := range r.changes {
		names = append(names, c.name)
	}
	return fmt.Sprintf("%s; alone_after: %s; host names: %v; status on %s", strings.Join(names, ", "), r.o.alone, r.o.names, r.asked)
}

// play reports whether the status said "may take over". The first one that does is put to the test,
// so a busy machine changes when the power is cut, and not what must hold.
func (r round) play(b *bed) (yes bool) {
	primary := b.primaryNode()
	standby := lab.Other(primary)
	for _, c := range r.changes {
		c.do(b, primary, standby)
	}
	b.heartbeats(primary, 2)
	watch := time.Duration(b.often(1, 8)) * heartbeat
	if r.harmless() {
		watch = patience
	}
	end := time.Now().Add(watch)
	for ; !mayTakeOver(b.databaseStatus(r.asked), standby); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			if r.harmless() {
				b.t.Errorf("%s may not take over after harmless changes: %+v", standby, b.databaseStatus(r.asked))
			}
			return false
		}
	}
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	if b.never {
		// The new primary's commits will wait for good. mysqldump's FLUSH TABLES would queue behind
		// them, and the query that counts the rows behind that.
		defer b.pauseBackups()()
	}
	b.opens(standby)
	b.load.end()
	b.isComplete(standby)
	return true
}

// TestMayTakeOver changes a pair's settings, links and extra clients at random. Whenever a status two
// heartbeats after the last change says "may take over", the writer's power is cut, and the partner
// must open with every acknowledged row.
func TestMayTakeOver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	count := *seedCount
	if count == 0 {
		count = map[bool]int{false: 3, true: 45}[*all]
	}
	var yes, no atomic.Int32
	t.Cleanup(func() {
		y, n := int(yes.Load()), int(no.Load())
		addLine(fmt.Sprintf("random changes from seed %d: the status said \"may take over\" in %d rounds, and didn't in %d", *firstSeed, y, n))
		if usual := *seedCount == 0 && *firstSeed == usualSeed && y+n == count; usual && (y == 0 || n == 0) {
			t.Errorf("%d rounds said yes and %d no; both are needed to prove anything", y, n)
		}
	})
	for seed := *firstSeed; seed < *firstSeed+uint64(count); seed++ {
		r := roundOf(seed)
		s := scenario{name: fmt.Sprint("seed ", seed), o: r.o}.with(r.kind)
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			t.Logf("%v\nreplay: go test ./test/db -run TestMayTakeOver -v -args -db.from=%d -db.seeds=1 -db.all=%v -db.production=%v", r, seed, *all, *inProduction)
			if r.play(newBed(t, builtIn{}, s.o)) {
				yes.Add(1)
			} else {
				no.Add(1)
			}
		})
	}
}
