package bench_test

import "github.com/solevip/solevip/test/kit/lab"

// cost is what the members use while nothing happens.
type cost lab.Cost

func (c *cluster) idle() cost {
	used, err := c.Idle(c.b.Context(), c.judge, c.holder())
	c.must(err)
	return cost(used)
}

func (c cost) note(program, what string) {
	note(program, what+": processor, active", c.Active, "% of a core")
	note(program, what+": processor, standby", c.Standby, "% of a core")
	note(program, what+": resident memory", c.Resident, "MB")
}
