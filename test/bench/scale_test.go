package bench_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// BenchmarkScale is what 250 virtual routers with 997 addresses cost, and how long it takes to
// bring all of them up elsewhere.
func BenchmarkScale(b *testing.B) {
	scale(b, lab.Options{Program: lab.Keepalived}, "vrrp", "lease")
	scale(b, lab.Options{Program: lab.Solevip, Protection: "vrrp"}, "vrrp")
	scale(b, lab.Options{Program: lab.Solevip, Protection: "lease"}, "lease")
}

func scale(b *testing.B, o lab.Options, protections ...string) {
	o.Extra = 249
	with(b, o, seldom, func(c *cluster) {
		idle := c.idle()
		var spreads []time.Duration
		c.repeat(tries, lab.Crash, func(m move) { spreads = append(spreads, m.last.Sub(m.first)) })
		floor := c.floor()
		for _, p := range protections {
			idle.note(o.Program, "250 x 4, "+p)
			crash := "250 x 4, " + p + ": crash, first to last address"
			noteTime(o.Program, crash, figures.Percentile(spreads, 50))
			noteTime(kernel, crash, floor)
		}
	})
}

// BenchmarkTakeOver is how long real daemons take to move thousands of groups with one address each.
func BenchmarkTakeOver(b *testing.B) {
	for _, groups := range []int{1000, 4000} {
		takeOver(b, lab.Options{Protection: "lease"}, groups)
	}
}

// BenchmarkLedgers is the same with the other ledgers, and with a fence.
func BenchmarkLedgers(b *testing.B) {
	etcd := []string{etcdURL}
	for _, o := range []lab.Options{{Protection: "lease", Remote: true}, {Protection: "lease", Etcd: etcd}, {Protection: "fence"}, {Protection: "fence", Etcd: etcd}} {
		takeOver(b, o, 1000)
		takeOver(b, o, 4000)
	}
}

func takeOver(b *testing.B, o lab.Options, groups int) {
	o.Program, o.Extra, o.Single = lab.Solevip, groups-1, true
	with(b, o, seldom, func(c *cluster) {
		what := fmt.Sprintf("%d groups, %s", groups, kindOf(o))
		if kindOf(o) == "lease" {
			c.idle().note(o.Program, what)
		}
		crash := what + ": crash, decision to last address"
		m := c.move(lab.Crash)
		noteTime(o.Program, crash, m.last.Sub(c.decided(m)))
		c.fix(m)
		m = c.move(lab.Stopped)
		noteTime(o.Program, what+": SIGTERM to last address", m.last.Sub(m.began))
		noteTime(kernel, crash, c.floor())
	})
}
