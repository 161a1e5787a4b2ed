package operator

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/proof"
)

// replaceTime is how long a request waits for the primary to replace its synchronous standby.
const replaceTime = 15 * time.Second

// needsReplacement reports whether a move's target is a replica, while another member is the standby
// or is becoming it.
func needsReplacement(known proof.Known, to string) bool {
	data := known.Record.Groups[known.Group].Data
	return data.Standby != to && data.Primary != to && (data.Standby != "" || known.Side(data.Primary).Nominee != "")
}

// whyNoReplacement says why a replica can't become the standby and then the primary, or "".
func whyNoReplacement(known proof.Known, to string, force bool) string {
	replica := known.Side(to)
	why := cmp.Or(known.Obstacle(to), proof.WhyNoSpare(proof.Pair{Primary: known.Side(known.Record.Groups[known.Group].Data.Primary), Standby: replica}))
	switch {
	case known.Record.Maintenance.On:
		return "the synchronous standby can't be replaced during maintenance"
	case why != "":
		return why
	case replica.ReplaysSlowly():
		return replica.WhyBehind()
	case force:
		return ""
	case replica.Backup != "":
		return replica.EndsBackup()
	}
	return replica.Loses
}

// makeStandby has the primary replace its synchronous standby with the target of a switchover.
func makeStandby(ctx context.Context, loop Loop, group string, p move) error {
	defer func() { _ = loop.WantStandby(context.WithoutCancel(ctx), group, "") }() // only an ending daemon fails
	if err := loop.WantStandby(ctx, group, p.to); err != nil {
		return err
	}
	done, err := poll(ctx, loop, group, replaceTime, func(cl *snapshot.Cluster, g *snapshot.Group) (bool, bool) {
		done := cl.Record.Groups[g.LedgerName].Data.Standby == p.to
		return done, done
	})
	if done || err != nil {
		return err
	}
	return &api.Error{What: fmt.Sprintf("%s did not become the synchronous standby of %s within %v", p.to, group, replaceTime), Hint: askAgain(group)}
}

// awaitReplaced lets the operator stop a node as soon as it is out of service. The status reports a
// replacement that fails.
func awaitReplaced(ctx context.Context, loop Loop, node string, before *snapshot.Snapshot) {
	for _, g := range before.Groups {
		if before.Cluster.Record.Groups[g.LedgerName].Data.Standby != node {
			continue
		}
		_, _ = poll(ctx, loop, g.Name, replaceTime, func(cl *snapshot.Cluster, g *snapshot.Group) (none struct{}, final bool) {
			data := cl.Record.Groups[g.LedgerName].Data
			primary := fitness.Proof(cl, g).Side(data.Primary)
			next := cmp.Or(primary.Nominee, primary.Spare)
			return none, data.Standby != "" && data.Standby != node || next == "" || fitness.Obstacle(cl, g, next) != ""
		})
	}
}

// orForce ends the hint of a move that a rehearsal has refused.
const orForce = "; --force moves the group anyway"

// refuseUnrehearsed refuses to take a node out of service if one of its groups would go to a member
// whose rehearsal has failed, or whose health checks are worse.
func refuseUnrehearsed(ctx context.Context, loop Loop, snap *snapshot.Snapshot, req api.OutOfServiceRequest) error {
	forecaster := status.Forecaster(snap)
	for _, g := range snap.Groups {
		in := snap.Cluster.Record.Groups[g.LedgerName]
		if req.Force || in.Holder.Node != req.Node || g.Config.Reads != "" {
			continue
		}
		forecast := forecaster(g)
		_, to, _ := chooseTarget(snap.Cluster, g, forecast, in.Data.Standby) // without a target, nothing is refused
		check := func(cl *snapshot.Cluster, g *snapshot.Group) (verdict.Cause, bool) {
			why := status.Unrehearsed(cl, g, to)
			return why, !why.Passing
		}
		why, final := check(snap.Cluster, g)
		if !final || in.Data.Known() { // thousands of plain groups must not each wait for the loop
			why, _ = poll(ctx, loop, g.Name, proofTime, check)
		}
		if refusal := forecast[to].Refusal; why.IsZero() && refusal.Code.Row().RefusesSwitchover {
			why = refusal
		}
		why.Problem = cmp.Or(why.Problem, forecast[to].WorseChecks)
		if !why.IsZero() {
			return &api.Error{
				What: fmt.Sprintf("%s stays in service, because %s can't take over %s: %s", req.Node, to, g.Name, why.What),
				Hint: cmp.Or(why.Advice(), "try again") + orForce,
			}
		}
	}
	return nil
}
