package db_test

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// scenario is something that befalls a pair under load. Whatever it is: every acknowledged write is
// there in the end, none is there twice, nothing that was read vanishes, and never two servers take
// writes.
type scenario struct {
	name string
	o    options
	// short ones are in make test-lab, the others in make test-db only.
	short  bool
	befall befall
	// accepted says that a person accepted a loss.
	accepted bool
}

// befall returns when writes flow again, or can't before machines have power and cables again. What
// else is required, it checks. The writer and the partner are those of the beginning.
type befall func(b *bed, primary, standby string)

var scenarios = []scenario{
	{name: "01 primary's power cut", short: true, befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(primary))
		b.takenBy(standby)
	}},
	{name: "02 primary's server killed", befall: func(b *bed, primary, standby string) {
		b.signalServer(primary, syscall.SIGKILL)
		b.takenBy(standby)
	}},
	{name: "03 link cut, then the primary's power, with commits waiting", o: options{alone: "20s"},
		befall: func(b *bed, primary, standby string) {
			b.must(b.Cut(lab.Between(primary, standby)...))
			time.Sleep(time.Second) // what was acknowledged before the cut arrives
			b.still(2*time.Second, "with the standby cut off")
			b.must(b.PowerOff(primary))
			b.must(b.Heal())
			b.takenBy(standby)
		}},
	{name: "04 primary's server stopped while the standby is away", o: options{alone: "never"},
		befall: func(b *bed, primary, standby string) {
			b.must(b.PowerOff(standby))
			time.Sleep(time.Second)
			from := now()
			b.stopServer(primary)
			time.Sleep(2 * time.Second)
			if n := b.since(from); n > 0 {
				b.t.Errorf("%d writes were acknowledged that only %s had, while it stopped", n, primary)
			}
			b.must(b.PowerOn(standby))
		}},
	{name: "05 standby's power cut", short: true, befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(standby))
		b.stays(primary, "without its standby")
		b.tells(primary, "alone")
		b.more(300)
	}},
	{name: "06 standby's power cut, never alone", o: options{alone: "never", answer: patience},
		befall: func(b *bed, primary, standby string) {
			b.must(b.PowerOff(standby))
			time.Sleep(time.Second)
			b.still(10*time.Second, "with never alone, and alone")
			back := now()
			b.must(b.PowerOn(standby))
			b.flows("with the standby back")
			if !b.waited(back) {
				b.t.Error("no commit that waited for the standby was acknowledged when it was back")
			}
		}},
	{name: "07 standby dies, then the primary; standby returns", short: true,
		befall: func(b *bed, primary, standby string) {
			b.lonePrimaryDies(primary, standby)
			b.must(b.PowerOn(standby))
			b.refuses(standby, primary)
		}},
	{name: "08 the same, and a person accepts the loss", accepted: true, befall: func(b *bed, primary, standby string) {
		b.lonePrimaryDies(primary, standby)
		b.must(b.PowerOn(standby))
		b.refuses(standby, primary)
		b.acceptsLoss(primary, standby, `lost since: +(about \w+s before|unknown: \w+ was up to date)`, `position of \w+: +.*\d`)
		b.takenBy(standby)
		b.must(b.PowerOn(primary))
		b.tells(primary, "rebuild")
		b.mustAsk(primary, "db", "extra", group)
		b.rehearsesRebuild(primary, standby, "kept as /.*/data-extra-")
		b.rebuildKeepsLostWrites(primary, standby)
	}},
	{name: "09 standby behind, primary's power cut", befall: func(b *bed, primary, standby string) {
		b.fallBehind(standby)
		b.must(b.PowerOff(primary))
		b.takenBy(standby)
	}},
	{name: "09 standby behind a lock, primary's power cut", befall: func(b *bed, primary, standby string) {
		release := b.begin(standby, blockApplier) // solevip starts a stopped applier again, and leaves a lock alone
		b.say(primary, meetBlock)
		b.more(1000)
		b.must(b.PowerOff(primary))
		release()
		b.takenBy(standby)
	}},
	{name: "10 standby behind, and its server restarts before it is promoted",
		befall: func(b *bed, primary, standby string) {
			b.fallBehind(standby)
			b.must(b.PowerOff(primary))
			b.signalServer(standby, syscall.SIGKILL)
			b.neverIncomplete(standby)
		}},
	{name: "11 standby behind, and somebody restarts replication", befall: func(b *bed, primary, standby string) {
		b.fallBehind(standby)
		b.must(b.PowerOff(primary))
		b.say(standby, bounceCopy)
		b.neverIncomplete(standby)
	}},
	{name: "12 standby can't apply, primary's power cut", befall: func(b *bed, primary, standby string) {
		b.say(standby, spoilReplica)
		b.say(primary, spoilPrimary)
		b.saysNo(primary, standby, "although it can't apply")
		b.withoutStandby(primary, "while it can't apply")
		b.noSwitchover(primary, standby, "to a standby that can't apply")
		b.more(300)
		b.must(b.PowerOff(primary))
		b.refuses(standby, "uplicate")
		b.onlyRootReads(standby, "Duplicate entry '1'")
		b.say(standby, fixReplica)
	}},
	{name: "13 primary isolated, its clients still connected", short: true,
		befall: func(b *bed, primary, standby string) {
			b.must(b.Cut(b.FromPeers(primary)...))
			b.takenBy(standby)
		}},
	{name: "14 link between both cut, ten times", befall: func(b *bed, primary, standby string) {
		epoch := b.epoch(primary)
		for i := range 10 {
			b.must(b.Cut(lab.Between(primary, standby)...))
			time.Sleep(time.Duration(1+2*i) * time.Second)
			b.must(b.Heal())
			b.stays(primary, "after a link was cut")
		}
		b.catchesUp(primary, standby)
		b.sameEpoch(primary, epoch)
	}},
	{name: "15 a third of the packets between both lost", befall: func(b *bed, primary, standby string) {
		epoch := b.epoch(primary)
		b.must(b.Cut(lab.Lossy(primary, standby, 30)...))
		time.Sleep(time.Minute)
		b.must(b.Heal())
		b.stays(primary, "after packets were lost")
		b.sameEpoch(primary, epoch)
	}},
	{name: "16 primary's server frozen", befall: func(b *bed, primary, standby string) {
		b.signalServer(primary, syscall.SIGSTOP)
		b.takenBy(standby)
	}},
	{name: "17 primary's daemon frozen", befall: func(b *bed, primary, standby string) {
		b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
		b.takenBy(standby)
	}},
	{name: "17 primary's daemon killed", short: true, befall: func(b *bed, primary, standby string) {
		b.must(b.SignalDaemon(primary, syscall.SIGKILL))
		b.takenBy(standby)
	}},
	{name: "18 standby's power cut, then the arbiter's", befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(standby))
		time.Sleep(time.Second)
		b.must(b.PowerOff("arb"))
		b.still(10*time.Second, "without a quorum")
		b.must(b.PowerOn("arb"))
		b.flows("with a quorum again")
	}},
	{name: "19 no quorum for a minute", befall: func(b *bed, primary, standby string) {
		b.must(b.Cut(append(b.FromPeers(primary), b.FromPeers(standby)...)...))
		time.Sleep(ttl + time.Second)
		b.still(time.Minute-ttl, "without a quorum")
		b.must(b.Heal())
		b.flows("with a quorum again")
	}},
	{name: "20 primary crashes and is back at once, then crashes again", befall: func(b *bed, primary, _ string) {
		b.must(b.PowerOff(primary))
		b.must(b.PowerOn(primary))
		next := b.flows("after a short crash")
		b.whole()
		b.must(b.PowerOff(next))
		b.takenBy(lab.Other(next))
	}},
	{name: "21 switchovers under load", short: true, befall: func(b *bed, primary, standby string) {
		var outages []time.Duration
		for range b.often(3, 100) {
			from := now()
			b.switchover(standby)
			b.takenBy(standby)
			outages = append(outages, outage(b.acked(), from, now()).Length())
			b.t.Logf("outage %v", outages[len(outages)-1])
			b.must(b.by.paired(b))
			primary, standby = standby, primary
		}
		slices.Sort(outages)
		b.note = fmt.Sprintf("(of %d, the median one: %s)", len(outages), lab.Milliseconds(outages[len(outages)/2]))
	}},
	{name: "22 switchover during a long write", befall: func(b *bed, primary, standby string) {
		b.say(primary, spoilPrimary)
		busy := b.begin(primary, slowWrite)
		defer busy()
		if _, err := b.ask(standby, "switchover", group, "--to", standby); err == nil {
			b.takenBy(standby) // it ended the write
			return
		}
		b.stays(primary, "after a switchover that timed out")
	}},
	{name: "23 switchover during a backup, a long read, a prepared transaction", befall: func(b *bed, primary, standby string) {
		for _, what := range []phrase{backup, slowRead, prepare} {
			busy := b.begin(primary, what)
			if _, err := b.ask(standby, "switchover", group, "--to", standby); err == nil {
				b.takenBy(standby)
				primary, standby = standby, primary
			} else {
				b.t.Logf("refused: %v", err)
			}
			busy() // a backup's lock stops all writes while it lasts
			b.stays(primary, "after the switchover")
			b.whole()
		}
	}},
	{name: "24 a daemon killed during switchovers", befall: func(b *bed, primary, standby string) {
		for i := range 12 {
			victim := []string{primary, standby}[i%2]
			done := make(chan error, 1)
			go func() { done <- b.Switchover(b.t.Context(), standby) }()
			time.Sleep(time.Duration(i*i*10) * time.Millisecond)
			b.must(b.SignalDaemon(victim, syscall.SIGKILL))
			<-done
			b.respawnLonePrimary(victim)
			primary = b.flows("after a daemon was killed during a switchover")
			standby = lab.Other(primary)
			b.whole()
		}
	}},
	{name: "25 old primary returns with commits that nobody acknowledged", o: options{alone: "20s"},
		befall: oldPrimaryHasTailAndNamesIt},
	{name: "26 old primary returns with a write by an administrator", befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(primary))
		b.takenBy(standby)
		b.writeSecretly(primary)
		b.must(b.PowerOn(primary))
		b.tells(primary, "rebuild")
		b.onlyRootReads(primary, secretValue)
		b.mustAsk(primary, "db", "rebuild", group)
	}},
	{name: "27 old primary returns after the logs are gone", befall: func(b *bed, primary, standby string) {
		if !b.returnsTooLate(primary, standby) {
			b.mustAsk(primary, "db", "rebuild", group)
		}
	}},
	{name: "28 source dies in the middle of a rebuild", befall: func(b *bed, primary, standby string) {
		follows := b.returnsTooLate(primary, standby)
		had := len(b.rows(primary))
		done := make(chan error, 1)
		go func() { _, err := b.ask(primary, "db", "rebuild", group); done <- err }()
		time.Sleep(300 * time.Millisecond)
		b.must(b.PowerOff(standby))
		err := <-done
		b.t.Logf("the rebuild ended: %v", err)
		b.must(b.up(primary))
		if has := len(b.rows(primary)); has < had {
			b.t.Errorf("%s had %d rows before the rebuild, and has %d", primary, had, has)
		}
		b.must(b.PowerOn(standby))
		b.flows("with the source back")
		if err != nil && !follows {
			b.tells(primary, "db rebuild")
			b.mustAsk(primary, "db", "rebuild", group)
		}
	}},
	{name: "29 both lose power, the standby returns first", befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(primary))
		b.must(b.PowerOff(standby))
		b.must(b.PowerOn(standby))
		time.Sleep(2 * ttl)
	}},
	{name: "29 both lose power, the primary returns first", befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(standby))
		b.must(b.PowerOff(primary))
		b.must(b.PowerOn(primary))
		b.promotesAlone(primary)
	}},
	{name: "29 both lose power, and return together", short: true, befall: func(b *bed, primary, standby string) {
		b.must(b.PowerOff(primary))
		b.must(b.PowerOff(standby))
		b.must(b.PowerOn(primary))
		b.must(b.PowerOn(standby))
		b.flows("with both back")
		b.await("both have power", func() bool { return b.Powered(primary) && b.Powered(standby) })
	}},
	{name: "30 somebody switches the wait off", o: options{alone: "10m"},
		befall: func(b *bed, primary, standby string) {
			b.meddle(primary, standby, waitOff)
		}},
	{name: "30 somebody has commits wait for a second only", o: options{alone: "10m"}, befall: func(b *bed, primary, standby string) {
		b.meddle(primary, standby, waitBriefly)
	}},
}
