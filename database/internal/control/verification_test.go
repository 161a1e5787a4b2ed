package control

import (
	"fmt"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/verification"
	"github.com/solevip/solevip/internal/problem"
)

// comparing is the comparison of the data that runs in a scenario.
type comparing struct {
	job    verification.Job
	result verification.Result
}

func (p *player) playVerification(verb, rest string) {
	c := &p.comparing
	if verb != "signals" && c.job == (verification.Job{}) {
		p.t.Fatalf("no comparison is running, after:\n%s", &p.out)
	}
	switch verb {
	case "signals":
		signals := dbstate.Signals{Now: p.now.Milliseconds(), Since: (p.now - CheckEvery).Milliseconds()}
		p.setFields(&signals, rest)
		p.step(SignalsRead{signals})
	case "found":
		var d verification.Difference
		p.setFields(&d, rest)
		c.result.Differences = append(c.result.Differences, d)
		p.step(DifferenceProved{c.job, d})
	case "cursor":
		p.step(PassAdvanced{c.job, rest, 2 * CheckEvery})
	case "verified":
		if rest == "locked" {
			c.result.Locked = "table shop.t"
		} else if !c.result.Stopped {
			c.result.Failed = rest
		}
		p.step(VerifyEnded{c.job, c.result})
		*c = comparing{}
	}
}

func (p *player) showComparison(action Action) {
	a, begins := action.(Verify)
	if !begins {
		if !p.comparing.result.Stopped {
			p.comparing.result.Stopped, p.comparing.result.Failed = true, "cancelled"
			p.print("-> stop comparing")
		}
		return
	}
	var what []string
	add := func(applies bool, text string) {
		if applies {
			what = append(what, text)
		}
	}
	j := a.Job
	add(j.Everything, "everything")
	add(j.Definitions, "definitions and fragile tables")
	add(j.PrimaryAltered != 0, fmt.Sprint("tables altered there since ", j.PrimaryAltered))
	add(j.ReplicaAltered != 0, fmt.Sprint("tables altered here since ", j.ReplicaAltered))
	add(j.Background, "slowly")
	add(j.Cursor != "", "from "+j.Cursor)
	p.comparing = comparing{job: j}
	p.print("-> compare " + strings.Join(what, ", "))
}

func (p *player) reportVerification() {
	if !p.m.MayDiffer {
		return
	}
	f, shown := p.m.collectFacts(p.now), func(n uint64) string { return strings.TrimPrefix(fmt.Sprint(n), "0") }
	p.report("cleared", shown(f.Verification.Cleared))
	p.report("equal at", shown(uint64(f.Verification.EqualAt)))
	p.report("comparison failed", f.Verification.Failed)
	p.report("comparisons keep failing", map[bool]string{true: "yes"}[f.Verification.KeepsFailing])
	p.report("own doubts", shown(f.Doubts.Newest()))
	if p.m.ledger.hasStandby() {
		p.report("a switchover waits", strings.TrimPrefix(fmt.Sprint(p.m.WhyUnverified(p.now, "db2", true)), "<nil>"))
	} else if !p.m.ledger.isPrimary() {
		p.report("no promotion", p.m.WhyIncomplete(p.row, p.server.Copy))
	}
	var remedy string
	for _, found := range p.m.State().Problems {
		if found.Code == problem.DataDiffer {
			remedy, _, _ = strings.Cut(found.Remedy, ";")
		}
	}
	p.report("data differ", remedy)
}
