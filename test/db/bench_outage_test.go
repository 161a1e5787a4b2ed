package db_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// measuringClients keep their connections, and connect again after an error. Three of them sit out
// TCP's timers. The fourth dials anew after 100 ms, as a pool does for each request that comes in.
var measuringClients = []client{measuring(time.Second), measuring(time.Second), measuring(time.Second), measuring(100 * time.Millisecond)}

func measuring(dial time.Duration) client {
	return client{dial: dial, login: time.Second, answer: 2 * time.Second, pause: 15 * time.Millisecond}
}

// span names a time that is measured in each round.
type span string

const (
	noWrite        span = "no write"       // the longest time between two writes of any clients
	slowestClient  span = "slowest client" // the longest time between two writes of one client
	noStandby      span = "without a standby"
	leaseWait      span = "the lease's wait"
	fenceTime      span = "the fence"
	afterFence     span = "the rest"
	untilPromotion span = "until the promotion"
	promotion      span = "the promotion"
	afterPromotion span = "until the first write"
	longestPause   span = "the longest pause"
)

// sample is of one round, and samples are of all.
type (
	sample  map[span]time.Duration
	samples map[span][]time.Duration
)

func (s samples) median(of span) time.Duration { return figures.Percentile(s[of], 50) }

var ms = lab.Milliseconds

// fault is what the benchmark does to a whole pair.
type fault struct {
	name    string
	inflict befall
	// before and after are not measured. Both may be nil.
	before, after func(b *bed, primary string)
	// spread is the time over which the rounds' beginnings are spread. Otherwise each fault would come
	// just after the beat that ended the wait for the pair.
	spread time.Duration
	// explain adds solevip's own account of the outage, once the clients write again.
	explain func(b *bed, standby string, gap lab.Outage, s sample)
	planned bool
	// total adds up all pauses of a round, where other faults count the longest.
	total bool
}

var (
	plannedMove = fault{name: "switchover", planned: true, explain: (*bed).splitMove, inflict: func(b *bed, primary, standby string) {
		b.by.(operator).switchover(b, primary, standby)
	}}
	serverKilled = fault{name: "killed", spread: time.Second, explain: (*bed).splitMove, inflict: func(b *bed, primary, _ string) {
		b.signalServer(primary, syscall.SIGKILL)
	}}
	serverHangs = fault{name: "hangs", spread: time.Second, inflict: func(b *bed, primary, _ string) {
		b.signalServer(primary, syscall.SIGSTOP)
	}, after: func(b *bed, primary string) {
		if b.Program != lab.Solevip { // Patroni leaves the server hanging
			b.must(b.PowerOff(primary))
		}
	}}
	machineCrashes = fault{name: "crash", spread: ttl / 4, explain: (*bed).splitCrash, inflict: func(b *bed, primary, _ string) {
		b.must(b.PowerOff(primary))
	}}
	primaryIsolated = fault{name: "isolated", spread: ttl / 4, inflict: func(b *bed, primary, _ string) {
		b.must(b.Cut(b.FromPeers(primary)...))
	}}
	standbyCrashes = fault{name: "partner", spread: time.Second, inflict: func(b *bed, _, standby string) {
		b.must(b.PowerOff(standby))
	}}
	linkThenPower = fault{name: "link", spread: ttl / 4, inflict: func(b *bed, primary, standby string) {
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(3 * time.Second)
		b.must(b.PowerOff(primary))
		b.must(b.Heal())
	}}
)

// measure plays a fault several times, and checks that no acknowledged row is lost.
func (b *bed) measure(f fault, rounds int) samples {
	rounds = cmp.Or(*benchRounds, rounds)
	all := samples{}
	for i := range rounds {
		began := time.Now()
		b.whole()
		endWork := b.putToWork(b.allWrite())
		if f.before != nil {
			f.before(b, b.allWrite())
		}
		time.Sleep(f.spread * time.Duration(2*i+1) / time.Duration(2*rounds))
		s := b.measureOnce(f)
		endWork()
		line := fmt.Sprintf("%s %d took %.0f s", f.name, i+1, time.Since(began).Seconds())
		for _, name := range slices.Sorted(maps.Keys(s)) {
			all[name] = append(all[name], s[name])
			line += fmt.Sprintf("; %s: %s", name, ms(s[name]))
		}
		if *stories {
			b.timeline()
		}
		fmt.Println(b.t.Name()+":", line)
	}
	b.checked = b.judged(b.allWrite())
	if v := b.checked; v.lost+v.vanished+v.twice > 0 {
		b.t.Errorf("%d acknowledged writes lost, %d read and gone, %d there twice", v.lost, v.vanished, v.twice)
	}
	return all
}

func (b *bed) measureOnce(f fault) sample {
	primary := b.allWrite()
	standby, s := lab.Other(primary), sample{}
	b.from = now()
	var watching sync.WaitGroup
	defer watching.Wait()
	if f.planned && b.Program == lab.Solevip {
		watching.Go(func() { s[noStandby] = b.timeAlone(standby) })
	}
	f.inflict(b, primary, standby)
	watching.Wait() // a stall while the partner joins counts, too
	b.allWrite()
	gap, slowest := gaps(b.ackedSince(b.from), b.from, now())
	s[noWrite], s[slowestClient] = gap.Length(), slowest
	if f.total {
		each, total := pauses(b.ackedSince(b.from), b.from)
		s[noWrite], s[longestPause] = total, gap.Length()
		for _, p := range each {
			b.t.Logf("a pause of %s at %+.3f", ms(p.Length()), p.From.Sub(b.from).Seconds())
		}
	}
	if f.explain != nil && b.Program == lab.Solevip {
		f.explain(b, standby, gap, s)
	}
	if f.after != nil {
		f.after(b, primary)
	}
	return s
}

// byClient sorts writes by who made them.
func byClient(acks []ack) map[int64][]ack {
	out := map[int64][]ack{}
	for _, a := range acks {
		out[a.id>>32] = append(out[a.id>>32], a)
	}
	return out
}

// gaps are the longest time without any write, and the longest in which one client made none.
func gaps(acks []ack, from, to time.Time) (all lab.Outage, slowest time.Duration) {
	for _, own := range byClient(acks) {
		slowest = max(slowest, outage(own, from, to).Length())
	}
	return outage(acks, from, to), slowest
}

// allWrite waits until each client has made more writes, and returns the node that took the last.
func (b *bed) allWrite() (primary string) {
	from := now()
	b.await("each client writes", func() bool {
		acks, writing := b.ackedSince(from), 0
		for _, own := range byClient(acks) {
			if len(own) >= 5 {
				writing, primary = writing+1, acks[len(acks)-1].server
			}
		}
		return writing == len(measuringClients)
	})
	return primary
}

// timeAlone is the time from the first write that a node acknowledges until its copy of the ledger
// names a partner. It is 0 if the first reading does, which begins a millisecond after that write.
func (b *bed) timeAlone(node string) time.Duration {
	daemon := api.NewClient(b.RunDir(node))
	for alone := false; !b.t.Failed() && time.Since(b.from) < patience; time.Sleep(time.Millisecond) {
		acks := b.ackedSince(b.from)
		first := slices.IndexFunc(acks, func(a ack) bool { return a.server == node })
		if first < 0 {
			continue
		}
		s, err := daemon.Status(b.t.Context())
		switch d := lab.GroupOf(s).Database; {
		case err != nil || d == nil || d.Primary != node || d.Standby == "":
			alone = true
			time.Sleep(10 * time.Millisecond)
		case alone:
			return now().Sub(acks[first].got)
		default:
			return 0
		}
	}
	b.t.Errorf("%s did not become a primary with a standby", node)
	return patience
}

// splitCrash and splitMove divide an outage by the stages in the new writer's history, counted back
// from the moment at which its address came up.
func (b *bed) splitCrash(node string, gap lab.Outage, s sample) {
	change, up := b.lastMove(node)
	s[fenceTime] = time.Duration(change.FenceMS) * time.Millisecond
	s[afterFence] = time.Duration(change.PromoteMS)*time.Millisecond + gap.To.Sub(up)
	s[leaseWait] = gap.Length() - s[fenceTime] - s[afterFence]
}

func (b *bed) splitMove(node string, _ lab.Outage, s sample) {
	change, up := b.lastMove(node)
	s[promotion] = time.Duration(change.PromoteMS) * time.Millisecond
	acks, last := b.ackedSince(b.from), b.from
	first := slices.IndexFunc(acks, func(a ack) bool { return a.server == node })
	if first < 0 {
		b.t.Fatalf("%s acknowledged no write", node)
	} else if first > 0 {
		last = acks[first-1].got
	}
	s[untilPromotion], s[afterPromotion] = up.Sub(last)-s[promotion], acks[first].got.Sub(up)
}

// lastMove is the newest entry of a node's history, and when the judge saw its address come up.
func (b *bed) lastMove(node string) (change api.Change, _ time.Time) {
	b.await("the history has the move", func() bool {
		status, err := b.Status(b.t.Context(), node)
		if err != nil || len(status.History) == 0 {
			return false
		}
		change = status.History[0]
		return change.Epoch == lab.GroupOf(status).Epoch
	})
	links := b.judge.Report(b.from, now()).Links
	up := slices.IndexFunc(links, func(l lab.Span) bool { return l.Node == node })
	if up < 0 {
		b.t.Fatalf("the judge saw no address on %s", node)
	}
	return change, links[up].From
}

func TestGapsShowAClientThatIsStuck(t *testing.T) {
	const quick, stuck = 1 << 32, 2 << 32
	acks := []ack{{id: stuck, got: at(5)}, {id: quick, got: at(10)}, {id: quick + 1, got: at(90)}, {id: quick + 2, got: at(150)}, {id: stuck + 1, got: at(205)}}
	if all, slowest := gaps(acks, at(0), at(210)); all.Length() != 80*time.Millisecond || slowest != 200*time.Millisecond {
		t.Errorf("no write for %v, slowest client %v; want 80ms and 200ms", all.Length(), slowest)
	}
}
