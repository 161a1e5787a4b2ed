package db_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

// commits compares the pair with one that nobody manages.
func (c *column) commits(b *bed) {
	b.whole()
	b.load.end()
	o := c.o
	o.size = 0 // the counted writes don't touch those data
	bare := newBed(b.t, byHand{}, o)
	ours, theirs, ratios := paces(b, bare, len(measuringClients), cmp.Or(*benchRounds, 15), 500*time.Millisecond)
	b.mustWaitForStandby()
	bare.mustWaitForStandby()
	ratio := figures.Percentile(ratios, 50)
	c.note("commits a second: with solevip", figures.Number(figures.Percentile(ours, 50)))
	c.note("commits a second: the bare pair", figures.Number(figures.Percentile(theirs, 50)))
	c.judge("commits a second: ratio, median", "≥ 0.95", figures.Number(ratio), ratio >= 0.95)
	c.note("commits a second: ratio, middle half of the rounds", fmt.Sprintf("%.2f to %.2f", figures.Percentile(ratios, 25), figures.Percentile(ratios, 75)))
}

// mustWaitForStandby checks that the measured commits were synchronous. It leaves the standby off.
func (b *bed) mustWaitForStandby() {
	db := b.throughAddress()
	defer db.Close()
	b.must(db.PingContext(b.t.Context()))
	b.must(b.PowerOff(lab.Other(b.primaryNode())))
	ctx, cancel := context.WithTimeout(b.t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := db.ExecContext(ctx, paceStatement); err == nil {
		b.t.Fatalf("%s: a commit did not wait for the standby", b.by)
	}
}

func (c *column) idle(b *bed) {
	b.whole()
	b.load.end()
	c.noteIdle(b)
}

// idleWithoutDatabase measures a bed that has no servers.
func (c *column) idleWithoutDatabase(t *testing.B) {
	need.Available(t, lab.Available(lab.Solevip))
	for t.Loop() {
		b := &bed{t: t}
		var err error
		b.Lab, err = lab.Create(t.Context(), lab.Options{Name: "d" + unique(), Dir: tempRoom(t, options{measured: true}) + "/lab",
			RunRoot: tempRoom(t, options{}), TTL: ttl, Binary: solevip, Switch: []string{solevipLab}})
		b.must(err)
		t.Cleanup(b.close)
		b.powerUp()
		b.must(b.gathered(members[0]))
		c.noteIdle(b)
	}
}

func (c *column) noteIdle(b *bed) {
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	holder, err := b.judge.AwaitHolder(ctx, "")
	b.must(err)
	cost, err := b.Idle(ctx, b.judge, holder)
	b.must(err)
	c.judge("an idle node: processor, active", "< 1.5 % of a core", figures.Number(cost.Active)+" %", cost.Active < 1.5)
	c.judge("an idle node: processor, standby", "< 0.5 % of a core", figures.Number(cost.Standby)+" %", cost.Standby < 0.5)
	c.judge("an idle node: resident memory", "< 25 MB", fmt.Sprintf("%.1f MB", cost.Resident), cost.Resident < 25)
}
