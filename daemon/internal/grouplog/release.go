package grouplog

import (
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// failure is a takeover that this node gave up.
type failure struct {
	why      string // without numbers
	at       time.Duration
	repeated bool
}

// retryWindow is longer than the longest pause between two attempts.
const retryWindow = time.Minute

func (f failure) recent(now time.Duration) bool { return f.why != "" && now < f.at+retryWindow }

// leave logs why this node gives the group up, at the first action that does so.
func (l *Log) leave(cl *snapshot.Cluster, v *claim.View, why claim.Leaving) {
	if l.leaving {
		return
	}
	t := l.takeover
	l.leaving, l.takeover = true, takeover{}
	level, text, next := slog.LevelWarn, "giving up the group", ""
	switch {
	case why.To != "":
		level, text, why.Reason = slog.LevelInfo, "starting switchover to "+why.To, ""
	case !l.up && !t.underWay():
		level, text = slog.LevelInfo, "making sure that the group is stopped on this node"
	case l.config.Protected() && cl.Now >= v.Deadline-cl.Margin:
		level, text, next = slog.LevelError, "lease lost; stopping the group on this node", "check the network and the quorum: "+l.statusCommand()
	case why.Code == problem.ReasonDaemonStopping, why.Code == problem.NodeOnStandby, why.Code == problem.ReasonNotAMember,
		why.Code == problem.ReasonVRRPBackup, why.Code != "" && l.config.Reads != "":
		level = slog.LevelInfo
	case t.underWay():
		cause := withoutNumbers(why.Reason)
		l.failed = failure{why: cause, at: cl.Now, repeated: t.retry && cause == l.failed.why}
		level, text = unless(l.failed.repeated, slog.LevelError), t.kind+" failed"
		next = "fix the cause; the members keep trying, see " + l.statusCommand()
	}
	l.write(level, text, optional("reason", why.Reason), optional("next", next))
}

// Answered takes the ledger's answer to a proposal, and logs a release.
func (l *Log) Answered(p claim.Proposed) {
	switch release, is := p.Command.(arbiter.Release); {
	case !is || p.Err != nil:
	case release.Dirty:
		l.write(slog.LevelError, "lease released, but the group could not be stopped on this node", "epoch", release.Epoch, optional("reason", release.Unclean))
	default:
		l.write(unless(l.failed.repeated, slog.LevelInfo), "lease released", "epoch", release.Epoch)
	}
}

func (l *Log) statusCommand() string { return problem.Solevip("status", l.group) }
