package contract

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database/verify"
)

// The promise of [database.Verifier.Source].

func comparison(c *cluster) {
	primary, standby := c.primary.Source(), c.standby.Source()
	clients := c.load(c.primary)
	equal := c.compare(primary, standby)
	clients.stop()
	c.require(len(equal.Differences) == 0, "equal servers differ while clients write: %+v", equal.Differences)
	isComplete := equal.Objects > 0 && (equal.Physical || equal.Rows > 0)
	c.require(isComplete && equal.Physical != c.primary.Abilities().MayDiffer, "the comparison has covered %+v", equal)

	heartbeat := c.nextHeartbeat()
	c.commitHeartbeat(heartbeat)
	c.catchesUp(c.standby)
	c.require(c.mark(c.primary).Heartbeat == heartbeat.Number, "the primary's mark lacks its heartbeat")
	c.require(c.mark(c.standby).Heartbeat == 0, "the mark of a read-only server has a heartbeat")

	c.must(c.standby, "a pause of replay", c.standby.PauseReplay(c.ctx()))
	row := c.write(c.primary)
	position := c.mark(c.primary).Position
	c.require(!c.hasApplied(position), "Await accepts a write that is only received")
	if !equal.Physical {
		found := c.compare(primary, neverBehind{standby}).Differences
		c.require(slices.ContainsFunc(found, func(d verify.Difference) bool { return d.How == verify.RowsDiffer }),
			"a missing row is reported as %+v", found)
	}

	c.follow(c.standby, true)
	c.await("Await accepts a write that is applied", func() (bool, any) { return c.hasApplied(position), position })
	c.require(c.hasRow(c.standby, row), "the standby lacks a row that Await has accepted")
	found := c.compare(primary, standby).Differences
	c.require(len(found) == 0, "the standby has caught up, but differs: %+v", found)
}

// neverBehind makes a row that a replica has yet to apply look like one that is in no log.
type neverBehind struct{ verify.Source }

func (neverBehind) Await(context.Context, string) (bool, error) { return true, nil }

// compare commits heartbeats meanwhile, without which no difference is proved.
func (c *cluster) compare(primary, standby verify.Source) (result verify.Result) {
	comparing := c.begin(func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		result, err = verify.Compare(ctx, primary, standby, verify.Options{})
		return err
	})
	for ; !comparing.ended(); time.Sleep(brief / 2) {
		c.commitHeartbeat(c.nextHeartbeat())
	}
	c.must(c.standby, "a comparison", comparing.err)
	return result
}

func (c *cluster) mark(m *member) verify.Mark {
	mark, err := m.Source().Mark(c.ctx())
	c.must(m, "Mark", err)
	return mark
}

func (c *cluster) hasApplied(position string) bool {
	applied, err := c.standby.Source().Await(c.ctx(), position)
	c.must(c.standby, "Await", err)
	return applied
}
