package grouplog

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// takeover is one attempt to bring the group up on this node.
type takeover struct {
	kind    string // its name in the log, such as "failover"
	from    string // the previous holder, if it is known
	began   time.Duration
	after   uint64 // the epoch that it replaces
	leased  bool
	suspect string // the node that is not confirmed stopped yet
	retry   bool   // it follows a failed attempt, so its first stages are logged at debug level
}

func (t *takeover) underWay() bool { return t.kind != "" }

// begin logs why this node requests the lease, once however often the request is repeated.
func (l *Log) begin(cl *snapshot.Cluster, take arbiter.Take) {
	in := cl.Record.Groups[cmp.Or(take.From, take.Group)]
	if l.takeover.underWay() && l.takeover.after == in.Epoch {
		return
	}
	from := cmp.Or(in.Holder.Node, in.Suspect.Node, in.Previous)
	t := takeover{kind: "failover", from: from, began: cl.Now, after: in.Epoch}
	level, noticed, why := slog.LevelWarn, from+" released the group", in.Why
	if why != "" { // in that node's own words
		why = from + ": " + why
	}
	movedTo := in.MovedTo
	switch {
	case from == "":
		level, t.kind, noticed = slog.LevelInfo, "takeover", "no node holds the group yet"
	case !in.Holder.IsZero():
		p := cl.Pulses[from]
		noticed, why = from+" stopped responding", fmt.Sprintf("no lease renewal seen for %v", rounded(cl.Now-max(p.At, p.PromisedAt)))
	case !in.Suspect.IsZero():
		noticed, why = from+" may still have the "+l.config.Endpoint()+", and must be confirmed stopped first", in.Unclean.Of(from)
	case in.Evidence != arbiter.Released:
		noticed, why = from+" "+problem.EvidenceWords(string(in.Evidence)), ""
	case movedTo == cl.Self:
		level, t.kind, why = slog.LevelInfo, "switchover", ""
	case movedTo != "":
		t.kind, why = "takeover", movedTo+", the target of the switchover, did not take over"
	case cl.Record.Nodes[from].OutOfService != "":
		level, t.kind, why = slog.LevelInfo, "switchover", in.Why
	case l.config.Reads != "": // the read-only VIP also moves without a fault
		level, t.kind = slog.LevelInfo, "takeover"
	default:
		level, t.retry = slog.LevelInfo, l.failed.recent(cl.Now)
	}
	if from == cl.Self {
		t.kind, noticed = "takeover", "no node has the "+l.config.Endpoint()+", and this node had it last"
		if movedTo == cl.Self {
			why = "the switchover to " + movedTo + " was interrupted"
		} else if movedTo == "" && in.Why != "" {
			why = "the " + l.config.Endpoint() + " went down earlier: " + in.Why
		}
	}
	if !in.Holder.IsZero() && cl.CutOff() {
		l.unconfirmed = opening{t, noticed, why}
		return
	}
	l.start(t, level, noticed, why)
}

// opening is the first line of a failover. A node that is cut off itself withholds it until the
// ledger grants the lease, because the holder may be healthy.
type opening struct {
	takeover
	noticed, why string
}

func (l *Log) beginByVRRP(cl *snapshot.Cluster) {
	t := takeover{kind: "takeover", from: l.vrrp.peer, began: cl.Now, retry: l.failed.recent(cl.Now)}
	l.start(t, slog.LevelInfo, "this node won the VRRP election", l.vrrp.why)
}

func (l *Log) start(t takeover, level slog.Level, noticed, why string) {
	l.takeover, l.leaving, l.followed = t, false, 0
	l.write(unless(t.retry, level), noticed+"; starting "+t.kind, optional("reason", why))
}

// leased logs that this node has the lease, and then that the previous holder has stopped.
func (l *Log) leased(cl *snapshot.Cluster, in arbiter.Group) {
	t := &l.takeover
	if o := l.unconfirmed; !t.underWay() && o.underWay() && o.after+1 == in.Epoch {
		l.start(o.takeover, slog.LevelWarn, o.noticed, o.why)
	}
	l.unconfirmed = opening{}
	if !t.underWay() { // the ledger agreed to a request that this node had given up on
		*t, l.leaving = takeover{kind: "takeover", from: in.Previous, began: cl.Now}, false
	}
	if !t.leased {
		t.leased = true
		l.write(unless(t.retry, slog.LevelInfo), "lease acquired", "epoch", in.Epoch)
	}
	if t.suspect != "" && in.Suspect.IsZero() && in.Evidence != arbiter.PowerOffVerified { // a fence logs itself
		text := t.suspect + " " + problem.EvidenceWords(string(in.Evidence)) + "; no fencing is needed"
		switch in.Evidence {
		case arbiter.Expired:
			text = t.suspect + "'s lease has expired; this group is configured to fail over without fencing"
		case arbiter.StandbyDetached:
			text = t.suspect + " could not be fenced and may still run; taking over, because this group accepts standby-detached"
		}
		l.write(slog.LevelInfo, text, "epoch", in.Epoch)
	}
	t.suspect = in.Suspect.Node
}

func (l *Log) complete(cl *snapshot.Cluster, v *claim.View, ended *arbiter.Change) {
	t := l.takeover
	args := []any{"epoch", v.Group.Epoch, optional("from", t.from), "took", rounded(cl.Now - t.began)}
	if ended != nil && ended.From != "" && !ended.Partial {
		args = append(args, "downtime", time.Duration(ended.WaitMS+ended.FenceMS+ended.PromoteMS)*time.Millisecond)
	}
	if data := v.Group.Data; data.Known() && !data.IsDetached() {
		args = append(args, "sync_standby", cmp.Or(data.Standby, "none"))
	}
	l.write(slog.LevelInfo, t.kind+" complete", args...)
	l.takeover, l.failed = takeover{}, failure{}
}

// follow logs that another node has the lease, once for each epoch.
func (l *Log) follow(cl *snapshot.Cluster, v *claim.View) {
	holder := v.Group.Holder.Node
	if holder == "" || holder == cl.Self || v.Group.Epoch == l.followed || v.Up || cl.Silent(holder) {
		return
	}
	text := holder + " has the lease"
	if l.takeover.underWay() {
		text = l.takeover.kind + " to this node cancelled: " + holder + " took the lease first"
	}
	l.takeover, l.followed = takeover{}, v.Group.Epoch
	l.write(slog.LevelInfo, text, "epoch", v.Group.Epoch)
}

// unless lowers the level of a repeated line to debug.
func unless(repeated bool, level slog.Level) slog.Level {
	if repeated {
		return slog.LevelDebug
	}
	return level
}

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
	level, text, next := slog.LevelWarn, "giving up the group, so that another node can take over", ""
	switch {
	case why.To != "":
		level, text, why.Reason = slog.LevelInfo, "starting switchover to "+why.To, ""
	case !l.up && !t.underWay():
		level, text = slog.LevelInfo, "making sure that the group is down and its services are demoted or stopped on this node"
	case l.config.Protected() && cl.Now >= v.Deadline-cl.Margin:
		level, text, next = slog.LevelError, "lease lost; stopping the group on this node", "check the network and the quorum: "+l.statusCommand()
	case why.Code == problem.ReasonDaemonStopping, why.Code == problem.NodeOutOfService, why.Code == problem.ReasonNotAMember,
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
	l.releasing = false
	switch release, is := p.Command.(arbiter.Release); {
	case !is || p.Err != nil:
	case release.Dirty:
		l.write(slog.LevelError, "could not stop the group on this node; lease released; if the group uses fencing, the next holder fences this node first", "epoch", release.Epoch, optional("reason", release.Unclean))
	default:
		l.write(unless(l.failed.repeated, slog.LevelInfo), "lease released", "epoch", release.Epoch)
	}
}
