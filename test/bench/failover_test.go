package bench_test

import (
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// BenchmarkFailover is what one address costs, and how long a client has no answer when it moves,
// with the default timing: adverts every second, and a ttl of 3 s.
func BenchmarkFailover(b *testing.B) {
	const lease, fence = "one group, lease", "one group, fence"
	with(b, lab.Options{Program: lab.Keepalived}, 0, func(c *cluster) {
		c.idle().note(c.Program, lease)
		c.outages(1, lab.Stopped, lease+": SIGTERM") // always the skew time
		c.outages(tries, lab.Crash, lease+": crash")
	})
	with(b, lab.Options{Program: lab.Solevip, Protection: "lease"}, 0, func(c *cluster) {
		c.idle().note(c.Program, lease)
		c.outages(tries, lab.Stopped, lease+": SIGTERM")
		c.outages(tries, lab.Crash, lease+": crash")
		all := c.switchovers(100)
		noteTime(c.Program, lease+": switchover, outage, median of 100", figures.Percentile(all, 50))
		noteTime(c.Program, lease+": switchover, outage, p99", figures.Percentile(all, 99))
	})
	with(b, lab.Options{Program: lab.Solevip, Protection: "fence"}, 0, func(c *cluster) {
		c.outages(tries, lab.Crash, fence+": crash")
		c.outages(tries, lab.Killed, fence+": daemon killed")
	})
	if binary, err := os.Stat(solevip); err == nil {
		note(lab.Solevip, "binary", float64(binary.Size())/1e6, "MB")
	}
}

// outages notes the median outage of a fault. Where the silence must be watched first, it also
// notes the time after that, which doesn't depend on when between two beats the fault came.
func (c *cluster) outages(times int, f lab.Fault, what string) {
	var outages, claims []time.Duration
	c.repeat(times, f, func(m move) {
		outages = append(outages, m.Outage.Length())
		if c.hasLedger() && !f.Planned {
			claims = append(claims, m.last.Sub(c.decided(m)))
		}
	})
	noteTime(c.Program, what+", outage", figures.Percentile(outages, 50))
	if len(claims) > 0 {
		noteTime(c.Program, what+", decision to address", figures.Percentile(claims, 50))
	}
}

// switchovers moves the address to and fro, and returns the outages.
func (c *cluster) switchovers(times int) (outages []time.Duration) {
	for range times {
		ctx, cancel := c.within()
		to, from := lab.Other(c.holder()), time.Now()
		c.must(c.Switchover(ctx, to))
		c.must(c.judge.Await(ctx, func(holders []string) bool { return len(holders) == 1 && holders[0] == to }))
		c.watch(50 * time.Millisecond)
		outages = append(outages, c.judge.Report(from, time.Now()).Outage.Length())
		cancel()
	}
	return outages
}
