package bench_test

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// tries is how often a fault is played for a median.
const tries = 3

// move is how the addresses went from one member to the other.
type move struct {
	lab.Result
	began       time.Time // the fault
	first, last time.Time // addresses came up
}

// move inflicts a fault on the holder, and waits until the other member has all addresses.
func (c *cluster) move(f lab.Fault) (m move) {
	c.b.Helper()
	ctx, cancel := c.within()
	defer cancel()
	comings, err := c.FollowVIPs(ctx, lab.Other(c.holder()))
	c.must(err)
	m.began = time.Now()
	m.Result, err = c.Play(ctx, c.judge, f, 0)
	c.must(err)
	m.first, m.last, err = comings.Await(ctx, c.VIPs())
	c.must(err)
	return m
}

// fix ends the move's fault, and so brings the former holder back.
func (c *cluster) fix(m move) {
	c.b.Helper()
	c.must(m.Fault.Fix(c.b.Context(), c.Lab, m.Holder))
	if !c.hasLedger() {
		c.watch(4 * c.Advert) // the higher priority may take the addresses back
	}
	c.whole()
}

// repeat plays a fault and mends it; with -short, once.
func (c *cluster) repeat(times int, f lab.Fault, each func(move)) {
	if testing.Short() {
		times = 1
	}
	for range times {
		m := c.move(f)
		each(m)
		c.fix(m)
	}
}

var takeLine = regexp.MustCompile(`(?m)^time=(\S+) .* msg="[^"]*; starting (failover|switchover|takeover)"`)

// decided is when the new holder had watched the silence for long enough, by its log.
func (c *cluster) decided(m move) time.Time {
	log, err := os.ReadFile(c.Log(m.Successor))
	c.must(err)
	for _, line := range takeLine.FindAllSubmatch(log, -1) {
		if at, err := time.Parse(time.RFC3339, string(line[1])); err == nil && at.After(m.began) {
			return at
		}
	}
	c.b.Fatalf("the log of %s has no take", m.Successor)
	return time.Time{}
}
