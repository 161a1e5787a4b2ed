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
type befall func(b *bed, writer, partner string)

var scenarios = []scenario{
	{name: "01 writer's power cut", short: true, befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(writer))
		b.takenBy(partner)
	}},
	{name: "02 writer's server killed", befall: func(b *bed, writer, partner string) {
		b.signalServer(writer, syscall.SIGKILL)
		b.takenBy(partner)
	}},
	{name: "03 link cut, then the writer's power, with commits waiting", o: options{alone: "20s"}, befall: func(b *bed, writer, partner string) {
		b.must(b.Cut(lab.Between(writer, partner)...))
		time.Sleep(time.Second) // what was acknowledged before the cut arrives
		b.still(2*time.Second, "with the partner cut off")
		b.must(b.PowerOff(writer))
		b.must(b.Heal())
		b.takenBy(partner)
	}},
	{name: "04 writer's server stopped while the partner is away", o: options{alone: "never"}, befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(partner))
		time.Sleep(time.Second)
		from := now()
		b.stopServer(writer)
		time.Sleep(2 * time.Second)
		if n := b.since(from); n > 0 {
			b.t.Errorf("%d writes were acknowledged that only %s had, while it stopped", n, writer)
		}
		b.must(b.PowerOn(partner))
	}},
	{name: "05 partner's power cut", short: true, befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(partner))
		b.stays(writer, "without its partner")
		b.tells(writer, "alone")
		b.more(300)
	}},
	{name: "06 partner's power cut, never alone", o: options{alone: "never", answer: patience}, befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(partner))
		time.Sleep(time.Second)
		b.still(10*time.Second, "with never alone, and alone")
		back := now()
		b.must(b.PowerOn(partner))
		b.flows("with the partner back")
		if !b.waited(back) {
			b.t.Error("no commit that waited for the partner was acknowledged when it was back")
		}
	}},
	{name: "07 partner dies, then the writer; partner returns", short: true, befall: func(b *bed, writer, partner string) {
		b.loneWriterDies(writer, partner)
		b.must(b.PowerOn(partner))
		b.refuses(partner, writer)
	}},
	{name: "08 the same, and a person accepts the loss", accepted: true, befall: func(b *bed, writer, partner string) {
		b.loneWriterDies(writer, partner)
		b.must(b.PowerOn(partner))
		b.refuses(partner, writer)
		b.acceptsLoss(writer, partner, `lost since: +(about \w+s before|unknown: \w+ was up to date)`, `position of \w+: +.*\d`)
		b.takenBy(partner)
		b.must(b.PowerOn(writer))
		b.tells(writer, "rebuild")
		b.mustAsk(writer, "db", "extra", group)
		b.rehearsesRebuild(writer, partner, "kept as /.*/data-extra-")
		b.rebuildKeepsLostWrites(writer, partner)
	}},
	{name: "09 partner behind, writer's power cut", befall: func(b *bed, writer, partner string) {
		b.fallBehind(partner)
		b.must(b.PowerOff(writer))
		b.takenBy(partner)
	}},
	{name: "09 partner behind a lock, writer's power cut", befall: func(b *bed, writer, partner string) {
		release := b.begin(partner, blockApplier) // solevip starts a stopped applier again, and leaves a lock alone
		b.say(writer, meetBlock)
		b.more(1000)
		b.must(b.PowerOff(writer))
		release()
		b.takenBy(partner)
	}},
	{name: "10 partner behind, and its server restarts before it is promoted", befall: func(b *bed, writer, partner string) {
		b.fallBehind(partner)
		b.must(b.PowerOff(writer))
		b.signalServer(partner, syscall.SIGKILL)
		b.neverIncomplete(partner)
	}},
	{name: "11 partner behind, and somebody restarts replication", befall: func(b *bed, writer, partner string) {
		b.fallBehind(partner)
		b.must(b.PowerOff(writer))
		b.say(partner, bounceCopy)
		b.neverIncomplete(partner)
	}},
	{name: "12 partner can't apply, writer's power cut", befall: func(b *bed, writer, partner string) {
		b.say(partner, spoilReplica)
		b.say(writer, spoilWriter)
		b.saysNo(writer, partner, "although it can't apply")
		b.unpaired(writer, "while it can't apply")
		b.noSwitchover(writer, partner, "to a partner that can't apply")
		b.more(300)
		b.must(b.PowerOff(writer))
		b.refuses(partner, "uplicate")
		b.onlyRootReads(partner, "Duplicate entry '1'")
		b.say(partner, mendReplica)
	}},
	{name: "13 writer isolated, its clients still connected", short: true, befall: func(b *bed, writer, partner string) {
		b.must(b.Cut(b.FromPeers(writer)...))
		b.takenBy(partner)
	}},
	{name: "14 link between both cut, ten times", befall: func(b *bed, writer, partner string) {
		epoch := b.epoch(writer)
		for i := range 10 {
			b.must(b.Cut(lab.Between(writer, partner)...))
			time.Sleep(time.Duration(1+2*i) * time.Second)
			b.must(b.Heal())
			b.stays(writer, "after a link was cut")
		}
		b.catchesUp(writer, partner)
		b.sameEpoch(writer, epoch)
	}},
	{name: "15 a third of the packets between both lost", befall: func(b *bed, writer, partner string) {
		epoch := b.epoch(writer)
		b.must(b.Cut(lab.Lossy(writer, partner, 30)...))
		time.Sleep(time.Minute)
		b.must(b.Heal())
		b.stays(writer, "after packets were lost")
		b.sameEpoch(writer, epoch)
	}},
	{name: "16 writer's server frozen", befall: func(b *bed, writer, partner string) {
		b.signalServer(writer, syscall.SIGSTOP)
		b.takenBy(partner)
	}},
	{name: "17 writer's daemon frozen", befall: func(b *bed, writer, partner string) {
		b.must(b.SignalDaemon(writer, syscall.SIGSTOP))
		b.takenBy(partner)
	}},
	{name: "17 writer's daemon killed", short: true, befall: func(b *bed, writer, partner string) {
		b.must(b.SignalDaemon(writer, syscall.SIGKILL))
		b.takenBy(partner)
	}},
	{name: "18 partner's power cut, then the arbiter's", befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(partner))
		time.Sleep(time.Second)
		b.must(b.PowerOff("arb"))
		b.still(10*time.Second, "without a quorum")
		b.must(b.PowerOn("arb"))
		b.flows("with a quorum again")
	}},
	{name: "19 no quorum for a minute", befall: func(b *bed, writer, partner string) {
		b.must(b.Cut(append(b.FromPeers(writer), b.FromPeers(partner)...)...))
		time.Sleep(ttl + time.Second)
		b.still(time.Minute-ttl, "without a quorum")
		b.must(b.Heal())
		b.flows("with a quorum again")
	}},
	{name: "20 writer crashes and is back at once, then crashes again", befall: func(b *bed, writer, _ string) {
		b.must(b.PowerOff(writer))
		b.must(b.PowerOn(writer))
		next := b.flows("after a short crash")
		b.whole()
		b.must(b.PowerOff(next))
		b.takenBy(lab.Other(next))
	}},
	{name: "21 switchovers under load", short: true, befall: func(b *bed, writer, partner string) {
		var outages []time.Duration
		for range b.often(3, 100) {
			from := now()
			b.switchover(partner)
			b.takenBy(partner)
			outages = append(outages, outage(b.acked(), from, now()).Length())
			b.t.Logf("outage %v", outages[len(outages)-1])
			b.must(b.by.paired(b))
			writer, partner = partner, writer
		}
		slices.Sort(outages)
		b.note = fmt.Sprintf("(of %d, the median one: %s)", len(outages), lab.Milliseconds(outages[len(outages)/2]))
	}},
	{name: "22 switchover during a long write", befall: func(b *bed, writer, partner string) {
		b.say(writer, spoilWriter)
		busy := b.begin(writer, slowWrite)
		defer busy()
		if _, err := b.ask(partner, "switchover", group, "--to", partner); err == nil {
			b.takenBy(partner) // it ended the write
			return
		}
		b.stays(writer, "after a switchover that timed out")
	}},
	{name: "23 switchover during a backup, a long read, a prepared transaction", befall: func(b *bed, writer, partner string) {
		for _, what := range []phrase{backup, slowRead, prepare} {
			busy := b.begin(writer, what)
			if _, err := b.ask(partner, "switchover", group, "--to", partner); err == nil {
				b.takenBy(partner)
				writer, partner = partner, writer
			} else {
				b.t.Logf("refused: %v", err)
			}
			busy() // a backup's lock stops all writes while it lasts
			b.stays(writer, "after the switchover")
			b.whole()
		}
	}},
	{name: "24 a daemon killed during switchovers", befall: func(b *bed, writer, partner string) {
		for i := range 12 {
			victim := []string{writer, partner}[i%2]
			done := make(chan error, 1)
			go func() { done <- b.Switchover(b.t.Context(), partner) }()
			time.Sleep(time.Duration(i*i*10) * time.Millisecond)
			b.must(b.SignalDaemon(victim, syscall.SIGKILL))
			<-done
			b.respawnLoneWriter(victim)
			writer = b.flows("after a daemon was killed during a switchover")
			partner = lab.Other(writer)
			b.whole()
		}
	}},
	{name: "25 old writer returns with commits that nobody acknowledged", o: options{alone: "20s"}, befall: oldWriterHasTail},
	{name: "26 old writer returns with a write by an administrator", befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(writer))
		b.takenBy(partner)
		b.writeSecretly(writer)
		b.must(b.PowerOn(writer))
		b.tells(writer, "rebuild")
		b.onlyRootReads(writer, secretValue)
		b.mustAsk(writer, "db", "rebuild", group)
	}},
	{name: "27 old writer returns after the logs are gone", befall: func(b *bed, writer, partner string) {
		if !b.returnsTooLate(writer, partner) {
			b.mustAsk(writer, "db", "rebuild", group)
		}
	}},
	{name: "28 source dies in the middle of a rebuild", befall: func(b *bed, writer, partner string) {
		follows := b.returnsTooLate(writer, partner)
		had := len(b.rows(writer))
		done := make(chan error, 1)
		go func() { _, err := b.ask(writer, "db", "rebuild", group); done <- err }()
		time.Sleep(300 * time.Millisecond)
		b.must(b.PowerOff(partner))
		err := <-done
		b.t.Logf("the rebuild ended: %v", err)
		b.must(b.up(writer))
		if has := len(b.rows(writer)); has < had {
			b.t.Errorf("%s had %d rows before the rebuild, and has %d", writer, had, has)
		}
		b.must(b.PowerOn(partner))
		b.flows("with the source back")
		if err != nil && !follows {
			b.tells(writer, "db rebuild")
			b.mustAsk(writer, "db", "rebuild", group)
		}
	}},
	{name: "29 both lose power, the partner returns first", befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(writer))
		b.must(b.PowerOff(partner))
		b.must(b.PowerOn(partner))
		time.Sleep(2 * ttl)
	}},
	{name: "29 both lose power, the writer returns first", befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(partner))
		b.must(b.PowerOff(writer))
		b.must(b.PowerOn(writer))
		b.opensAlone(writer)
	}},
	{name: "29 both lose power, and return together", short: true, befall: func(b *bed, writer, partner string) {
		b.must(b.PowerOff(writer))
		b.must(b.PowerOff(partner))
		b.must(b.PowerOn(writer))
		b.must(b.PowerOn(partner))
		b.flows("with both back")
		b.await("both have power", func() bool { return b.Powered(writer) && b.Powered(partner) })
	}},
	{name: "30 somebody switches the wait off", o: options{alone: "10m"}, befall: func(b *bed, writer, partner string) {
		b.meddle(writer, partner, waitOff)
	}},
	{name: "30 somebody has commits wait for a second only", o: options{alone: "10m"}, befall: func(b *bed, writer, partner string) {
		b.meddle(writer, partner, waitBriefly)
	}},
}
