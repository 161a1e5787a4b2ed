package db_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/test/kit/apps"
	"github.com/solevip/solevip/test/kit/lab"
)

// waitLimit is how long after the VIP's return a connection counts as still waiting.
const waitLimit = 30 * time.Second

// roundTimes has the times of one fault, by row. Of several connections, the slowest counts.
type roundTimes map[string]time.Duration

func (r roundTimes) longest(row string, took time.Duration) { r[row] = max(r[row], took) }

// crashes cuts the primary's power. The machine stays off until the measurement is over, because
// its return would release the clients.
func (c *clientBed) crashes(routes ...apps.Route) {
	c.rounds("crash", 3, routes, func(all []*apps.App, primary string, times roundTimes) {
		back := c.crash(primary)
		outage := back.Sub(c.from)
		times[vipReturnRow] = outage
		c.eachRecovery(all, back, func(app *apps.App, role apps.Role, r apps.Recovery) {
			times.longest(noticeRow(app.Route), r.Noticed)
			times.longest(crashPauseRow(app.Route), outage+r.Wrote)
			if role == apps.Busy {
				times.longest(busyPauseRow(app.Route), outage+r.Wrote)
			}
			c.results.addConnection(c.column, fmt.Sprintf("%v, %s", app, role), r.Noticed, outage+r.Wrote)
		})
	})
}

// crash returns when the standby has the VIP. A node port opens at the same time.
func (c *clientBed) crash(primary string) (back time.Time) {
	c.from = now()
	c.must(c.PowerOff(primary))
	return c.vipArrives(lab.Other(primary))
}

// switchovers measures the longest time between two writes of each busy connection.
func (c *clientBed) switchovers(routes ...apps.Route) {
	rounds := 5
	if c.Program != lab.Solevip {
		rounds = 1 // each takes half a minute
	}
	c.rounds("switchover", rounds, routes, func(all []*apps.App, primary string, times roundTimes) {
		c.from = now()
		c.by.(operator).switchover(c.bed, primary, lab.Other(primary))
		back := c.vipArrives(lab.Other(primary))
		c.eachRecovery(all, back, func(app *apps.App, role apps.Role, r apps.Recovery) {
			if role != apps.Busy {
				return
			}
			pause := longestGap(app.Events(), c.from, now())
			if r.Wrote >= unfinished {
				pause += unfinished
			}
			times.longest(switchoverRow(app.Route), pause)
		})
	})
}

// longestGap is the longest time in a window without a write of the busy connection.
func longestGap(events []apps.Event, from, to time.Time) time.Duration {
	var acks []ack
	for _, e := range events {
		if e.Role == apps.Busy && e.Outcome == apps.Ack {
			acks = append(acks, ack{got: e.At})
		}
	}
	return outage(acks, from, to).Length()
}

// eachRecovery wakes the idle connections, and waits up to waitLimit until all have written.
func (c *clientBed) eachRecovery(all []*apps.App, back time.Time, note func(*apps.App, apps.Role, apps.Recovery)) {
	for _, app := range all {
		app.Wake()
	}
	for _, app := range all {
		for _, role := range app.Roles() {
			r, wrote := c.awaitRecovery(app, role, back, back.Add(waitLimit))
			if !wrote {
				r.Wrote = unfinished + waitLimit
				r.Noticed = cmp.Or(r.Noticed, r.Wrote)
			}
			if *stories {
				c.t.Logf("%v, %s: %s and %s after the VIP's return at %s:\n%s", app, role,
					waited(r.Noticed), waited(r.Wrote), back.Format("15:04:05.000"), lastEvents(app, role))
			}
			note(app, role, r)
		}
	}
}

// rounds plays a fault with applications on some routes, and checks that no row is lost.
func (c *clientBed) rounds(name string, n int, routes []apps.Route, play func([]*apps.App, string, roundTimes)) {
	n = cmp.Or(*benchRounds, n)
	var all []*apps.App
	stop := func() {
		for _, app := range all {
			c.must(app.Stop())
		}
		all = nil
	}
	defer stop()
	for i := range n {
		began := time.Now()
		c.whole()
		if all == nil {
			for _, route := range routes {
				all = append(all, c.startApps(c.site, route)...)
			}
		}
		c.awaitApps(all)
		primary, times := c.primaryNode(), roundTimes{}
		time.Sleep(c.spread * time.Duration(2*i+1) / time.Duration(2*n))
		play(all, primary, times)
		c.hasRowsOf(lab.Other(primary), all)
		c.results.add(c.column, times)
		if *stories {
			c.timeline()
		}
		fmt.Printf("%s: %s %d at %v took %.0f s\n", c.column, name, i+1, routes, time.Since(began).Seconds())
		if slices.Max(slices.Collect(maps.Values(times))) >= unfinished {
			stop() // a connection that still waits can't take part in the next round
		}
	}
}
