package snapshot

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/proof"
)

// standbyCheck is the newest check that a standby has reported.
type standbyCheck struct {
	node  string
	id    uint64
	dated bool          // its age was reported
	until time.Duration // when it stops counting as proof
}

// StandbyChecks are keyed by the group's name in the ledger.
type StandbyChecks map[string]standbyCheck

// After returns the checks as of a newer record. Earlier snapshots share c, so it stays unchanged.
func (c StandbyChecks) After(now time.Duration, r arbiter.Record) StandbyChecks {
	checks := StandbyChecks{}
	for name, g := range r.Groups {
		if g.Data.Standby == "" {
			continue
		}
		report, _ := r.Nodes[g.Data.Standby].Server(name)
		facts, _ := proof.Parse(report.Facts)
		check := c[name]
		if check.node != g.Data.Standby || check.id != facts.Check {
			check = standbyCheck{node: g.Data.Standby, id: facts.Check, until: now + proof.Every} // it may have waited as long for a beat
		}
		if !check.dated && facts.CheckAge != 0 {
			check.dated, check.until = true, now-facts.CheckAge+proof.Fresh
		}
		checks[name] = check
	}
	return checks
}

// Overdue reports whether the beats of a group's standby only repeat an old check of its server.
func (c StandbyChecks) Overdue(now time.Duration, group string) bool {
	check := c[group]
	return check.id != 0 && now > check.until
}
