package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// A planned move waits up to comparisonTime for a comparison of its target's data, unless that
	// stands still for stallTime, which outlasts the pause between two comparisons. A dry run waits only
	// for a short one.
	comparisonTime, stallTime, dryComparisonTime = 10 * time.Minute, time.Minute, 10 * time.Second
	// comparisonAttempts is how often a primary may call a move off because it has found a new doubt.
	comparisonAttempts = 3
)

// comparisonWait decides for how long a planned move waits for a comparison.
type comparisonWait struct {
	dryRun            bool
	began, advancedAt time.Time
	percent           int
	cleared           uint64
}

// whyGiveUp takes the target's newest report. It returns "" while the wait goes on.
func (w *comparisonWait) whyGiveUp(v dbstate.Verification) string {
	now := time.Now()
	if w.began.IsZero() {
		w.began, w.advancedAt = now, now
	}
	if v.Percent > w.percent || v.Cleared != w.cleared { // a comparison that fails and begins again doesn't advance
		w.advancedAt = now
	}
	w.percent, w.cleared = v.Percent, v.Cleared
	switch waited := now.Sub(w.began); {
	case w.dryRun && waited >= dryComparisonTime:
		return "a switchover would wait for that"
	case waited >= comparisonTime:
		return fmt.Sprintf("the comparison has not finished within %.0f minutes", comparisonTime.Minutes())
	case now.Sub(w.advancedAt) >= stallTime:
		return fmt.Sprintf("the comparison has not advanced for %.0f s", stallTime.Seconds())
	}
	return ""
}

// refusedForComparison adds to a move's refusal why the wait for it has ended.
func refusedForComparison(group string, refusal error, why string, v dbstate.Verification) error {
	hint := "nothing has moved, and the comparison goes on; try again when " +
		problem.Solevip("db", "status", group) + " shows that it has ended"
	if v.Failed != "" {
		hint = "nothing has moved; fix the comparison's error, and try again; " +
			"stopping the primary's database server moves the group without a comparison"
	}
	return &api.Error{What: refusal.Error() + "; " + why, Hint: hint}
}

// keptForComparison is the error of a move that the primary has called off for a comparison.
type keptForComparison struct{ error }

func (k keptForComparison) Unwrap() error { return k.error }

// clearedBy is the serial of the primary's doubts up to which a replica was found equal.
func clearedBy(known proof.Known, replica string) uint64 {
	return known.Side(replica).Verification.ClearedFor(known.Record.Groups[known.Group].Data.Primary)
}

// isNewlyInDoubt reports whether a move's target is being compared, or has been since it had cleared a
// serial. A small database may be found equal before the primary's refusal arrives.
func isNewlyInDoubt(ctx context.Context, loop Loop, group, to string, cleared uint64) bool {
	cl, g, err := loop.Group(ctx, group)
	if err != nil || g == nil {
		return false
	}
	return !status.BeingVerified(cl, g, to).IsZero() || clearedBy(fitness.Proof(cl, g), to) > cleared
}

// awaitHandOver waits until a primary that is out of service has given a database up, and otherwise
// says why it has not. Such a primary keeps trying, so its refusals during a comparison don't count.
func awaitHandOver(ctx context.Context, q *Moves, before *snapshot.Snapshot, served status.ServedGroup) string {
	known := fitness.Proof(before.Cluster, before.Group(served.Name))
	standby := known.Record.Groups[known.Group].Data.Standby
	primary, cleared := served.Primary, clearedBy(known, standby)
	var comparison comparisonWait
	for attempt := 1; ; attempt++ {
		why, _ := poll(ctx, q.Loop, served.Name, 2*comparisonTime, // whyGiveUp ends it sooner
			func(cl *snapshot.Cluster, g *snapshot.Group) (string, bool) {
				doubt, known := status.BeingVerified(cl, g, standby), fitness.Proof(cl, g)
				if doubt.IsZero() {
					return "", true
				}
				primary = known.Side(primary.Node)
				why := comparison.whyGiveUp(known.Side(standby).Verification)
				return doubt.What + "; " + why, why != ""
			})
		if why != "" {
			return why
		}
		why = q.awaitRefusal(ctx, served.Name, primary, served.HandOverTime+extraTime(q.Client.Newest(), served.Name))
		if why == "" || attempt == comparisonAttempts || !isNewlyInDoubt(ctx, q.Loop, served.Name, standby, cleared) {
			return why
		}
		if cl, g, err := q.Loop.Group(ctx, served.Name); err == nil && g != nil {
			primary, cleared = fitness.Proof(cl, g).Side(primary.Node), clearedBy(fitness.Proof(cl, g), standby)
		}
	}
}
