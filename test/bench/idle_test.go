//go:build linux

package bench_test

import (
	"time"

	"github.com/solevip/solevip/test/lab"
)

const (
	secondBurst = 4 * time.Second  // until the second round of announcements is over
	window      = 12 * time.Second // of processor time
)

// cost is what the members use while nothing happens.
type cost struct {
	active, standby float64 // percent of a core
	resident        int64   // bytes, on the active node
}

func (c *cluster) idle() cost {
	holder := c.holder()
	used := func(node string) float64 {
		d, err := c.Processor(node)
		c.must(err)
		return d.Seconds()
	}
	c.watch(secondBurst)
	active, standby, from := used(holder), used(lab.Other(holder)), time.Now()
	c.watch(window)
	percent := 100 / time.Since(from).Seconds()
	resident, err := c.Memory(holder)
	c.must(err)
	return cost{(used(holder) - active) * percent, (used(lab.Other(holder)) - standby) * percent, resident}
}

func (c cost) note(program, what string) {
	note(program, what+": processor, active", c.active, "% of a core")
	note(program, what+": processor, standby", c.standby, "% of a core")
	note(program, what+": resident memory", float64(c.resident)/1e6, "MB")
}
