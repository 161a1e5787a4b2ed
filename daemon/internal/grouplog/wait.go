package grouplog

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/problem"
)

// wait logs the state in which the group's machine rests.
type wait struct {
	*output
	code   problem.Code
	vacant bool // no node holds the group, or its holder is not responding
	since  time.Duration
	logged []string // the newest lines since the group was last in order, without numbers
}

// maxLogged bounds [wait.logged]. Retries alternate between a few states.
const maxLogged = 4

// explain logs why nothing happens. A state that is part of every takeover or release is logged
// only if it lasts for a ttl.
func (w *wait) explain(cl *snapshot.Cluster, v *claim.View, t *takeover) {
	code := v.Cause.Code
	if vacant := w.isVacant(cl, v); code != w.code || vacant != w.vacant {
		w.code, w.vacant, w.since = code, vacant, cl.Now
	}
	lasts := cl.Now >= w.since+cl.TTL
	level, text, next := slog.LevelWarn, "", v.Cause.Advice()
	switch code {
	case problem.ReasonHolding, problem.ReasonHeldElsewhere, problem.ReasonVRRPBackup:
		w.logged = nil
		return
	case problem.ReasonClaimedElsewhere, problem.ReasonBackingOff, problem.ReasonDaemonStopping, problem.ReasonReleasing, problem.NotProvedOff:
		return // another line has the cause
	case problem.ReasonHoldingInPart, problem.ReasonHoldingWithTrouble:
		text, lasts = "this node keeps the "+w.config.Endpoint()+", but an operation has failed or is incomplete", lasts || code == problem.ReasonHoldingWithTrouble
	case problem.DemoteFailed:
		level, text, lasts = slog.LevelError, "could not stop the group on this node", true
		next = "fix the error; solevip keeps retrying"
	case problem.ReasonStopping:
		level, text = slog.LevelInfo, "this node is still demoting or stopping the group's services before it releases the lease"
	case problem.ReasonCheckingLink, problem.ReasonChecksPending, problem.ReasonStartDelay, problem.ReasonOutranked:
		level, text = slog.LevelInfo, "waiting before this node may take the "+w.config.Endpoint()
	case problem.ReasonSuspectMayRelease, problem.ReasonSuspectMayReconnect:
		level, text, lasts = slog.LevelInfo, "waiting until the "+w.config.Endpoint()+" is confirmed down on the node that had it", true
	default:
		switch {
		case t.underWay():
			text, next = t.kind+" has not finished yet", cmp.Or(next, "if this persists, see "+w.statusCommand())
		case w.vacant && lasts:
			text, next = "no node holds the group", cmp.Or(next, w.statusCommand())
			if holder := v.Group.Holder.Node; holder != "" {
				text = holder + " is not responding"
			}
			text += ", and this node can't take over"
		case code == problem.ReasonAsking:
			level, text = slog.LevelInfo, "waiting for the cluster to answer this node's request for the lease"
		default:
			level, text, lasts = slog.LevelInfo, "this node can't take over at the moment", lasts || v.Role == claim.Fault
		}
	}
	if !lasts {
		return
	}
	line := text + withoutNumbers(v.Cause.What)
	if slices.Contains(w.logged, line) || t.underWay() && !status.Blocked(cl, v.Group).IsZero() { // package alert logs a block
		return
	}
	w.logged = append(w.logged[max(0, len(w.logged)+1-maxLogged):], line)
	w.write(level, text, "reason", v.Cause.What, "code", string(code), optional("next", next))
}

// isVacant reports whether the group needs a new holder. A node without a quorum can't know that.
func (w *wait) isVacant(cl *snapshot.Cluster, v *claim.View) bool {
	if !w.config.Protected() || v.Group.Epoch == 0 || !cl.Renews(cl.Self) {
		return false
	}
	holder := v.Group.Holder.Node
	return holder == "" || cl.Silent(holder) && !cl.Promised(holder)
}
