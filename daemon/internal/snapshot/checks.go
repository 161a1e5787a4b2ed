package snapshot

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/proof"
)

// standbyCheck is the newest check that a standby has reported.
type standbyCheck struct {
	node  string
	id    uint64
	dated bool          // its age was reported
	until time.Duration // when it stops counting as proof
}

// NoteChecks takes a newer record. It replaces the map, which earlier copies share.
func (cl *Cluster) NoteChecks(now time.Duration, r arbiter.Record) {
	checks := map[string]standbyCheck{}
	for name, g := range r.Groups {
		if g.Data.Partner == "" {
			continue
		}
		report, _ := r.Nodes[g.Data.Partner].Server(name)
		facts, _ := proof.Parse(report.Facts)
		check := cl.checks[name]
		if check.node != g.Data.Partner || check.id != facts.Check {
			check = standbyCheck{node: g.Data.Partner, id: facts.Check, until: now + proof.Every} // it may have waited as long for a beat
		}
		if !check.dated && facts.CheckAge != 0 {
			check.dated, check.until = true, now-facts.CheckAge+proof.Fresh
		}
		checks[name] = check
	}
	cl.checks = checks
}

// CheckOverdue reports whether the beats of a group's standby only repeat an old check of its server.
func (cl *Cluster) CheckOverdue(group string) bool {
	check := cl.checks[group]
	return check.id != 0 && cl.Now > check.until
}
