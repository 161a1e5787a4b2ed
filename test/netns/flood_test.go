package netns_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	floodTime = 10 * time.Second
	floodRate = 50_000 // packets per second
	// floodLeast is what must have been sent for the test to say anything. The generator, the machines and the judge share
	// this machine's processors, so that the rate above may be out of reach.
	floodLeast = 10_000
	// What the flood may cost the holder.
	floodMemory = 32 << 20 // bytes
	floodLines  = 300      // of the log: each complaint has its limit, per minute and sender
)

// Somebody on the link sends hostile adverts to the holder: wrong ones of every kind, and forged ones that are right.
// Nobody notices, and nothing moves; memory and log stay small.
func TestHostileAdverts(t *testing.T) {
	tier.Long(t) // the measurement needs an idle machine
	c := newCluster(t)
	holder := c.holder()
	epoch, lines := c.epoch(holder), c.lines(holder)
	memory, err := c.Memory(holder)
	c.must(err)
	busy := c.busy(holder)

	from := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), floodTime)
	defer cancel()
	var flood lab.Flood
	done := make(chan error, 1)
	go func() {
		var err error
		flood, err = c.Flood(ctx, holder, floodRate)
		done <- err
	}()
	r := c.watch(from, floodTime)
	c.must(<-done)
	c.nothingMoved(r, holder, epoch)
	if s := c.status(lab.Other(holder)); lab.GroupOf(s).Epoch != epoch {
		t.Errorf("%s has epoch %d (before: %d)", lab.Other(holder), lab.GroupOf(s).Epoch, epoch)
	}

	after, err := c.Memory(holder)
	c.must(err)
	grown, said := after-memory, c.lines(holder)-lines
	if grown > floodMemory || said > floodLines {
		t.Errorf("memory grew by %d KiB, %d lines were logged; want at most %d KiB and %d lines", grown>>10, said, floodMemory>>10, floodLines)
	}
	if said == 0 {
		t.Error("the holder says nothing of the flood")
	}
	if flood.Rate() < floodLeast {
		t.Errorf("only %.0f packets a second were sent, which shows nothing", flood.Rate())
	}
	figure(fmt.Sprintf("hostile adverts, fence: %.0f/s for %v: client outage %s, memory %+d KiB, %d log lines, %.0f %% of a processor",
		flood.Rate(), floodTime, lab.Milliseconds(r.Outage.Length()), grown>>10, said, 100*(c.busy(holder)-busy).Seconds()/flood.Took.Seconds()))
}

// lines is how long a machine's log is.
func (c *cluster) lines(node string) int {
	c.t.Helper()
	b, err := os.ReadFile(c.Log(node))
	c.must(err)
	return bytes.Count(b, []byte("\n"))
}

// busy is the time that a machine's processes spent on a processor.
func (c *cluster) busy(node string) time.Duration {
	c.t.Helper()
	d, err := c.Processor(node)
	c.must(err)
	return d
}
