package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/problem"
)

// Watchdog resets the machine unless it is fed, as package watchdog's devices do. Its methods are called
// one at a time.
type Watchdog interface {
	Open() (claim.Device, error) // arms it
	Feed() error
	Close() error // stops it
}

// watchdog is the node's at work.
type watchdog struct {
	*claim.Watchdog
	told claim.WatchdogView // what the log was last told

	need    claim.Need // as it was worked out last
	current bool       // no group made a step since
}

// groupStepped notes that the groups may need something else now.
func (w *watchdog) groupStepped() {
	if w != nil {
		w.current = false
	}
}

// needOf is [watchdogNeed], which looks at all groups, only when its answer may have changed.
func (w *watchdog) needOf(groups []*group, untold, ending bool) claim.Need {
	if !w.current || w.need.Untold != untold || w.need.Ending != ending {
		w.need, w.current = watchdogNeed(groups, untold, ending), true
	}
	return w.need
}

// newWatchdog begins with what an earlier process of this boot holds.
func newWatchdog(o *Options, groups []*group) *watchdog {
	covered := time.Duration(0)
	for _, g := range groups {
		if in := g.in(); in != nil {
			covered = max(covered, in.Deadline)
		}
	}
	return &watchdog{Watchdog: claim.NewWatchdog(o.TTL, o.WatchdogTimeout, covered)}
}

// idle reports whether the clean end need not wait for the watchdog.
func (w *watchdog) idle() bool { return w == nil || w.Idle() }

// watchdogNeed is what the groups ask of the watchdog.
func watchdogNeed(groups []*group, untold, ending bool) claim.Need {
	need := claim.Need{Untold: untold, Ending: ending}
	for _, g := range groups {
		if !g.protected() {
			continue
		}
		permit, any, hung := g.machine.Grip()
		need.Permit, need.Grip = need.Permit || permit, need.Grip || any
		if hung {
			need.Hung = g.o.Name
		}
	}
	return need
}

// tendWatchdog tells the watchdog what the groups need of it, and the session what the ledger
// should know of it. The loop does it whenever anything happened.
func (d *Daemon) tendWatchdog(now time.Duration) {
	if d.watchdog == nil {
		return
	}
	need := d.watchdog.needOf(d.groups, d.session.Untold(), d.stopping)
	d.stepWatchdog(now, need)
	if d.session.Tell(d.watchdog.Tells()) {
		d.stepSession(now, claim.Ticked{})
	}
}

// stepWatchdog lets the watchdog's machine decide, and does what it says beside the loop: a driver may
// take its time.
func (d *Daemon) stepWatchdog(now time.Duration, e claim.Event) {
	if d.watchdog == nil {
		return
	}
	for _, a := range d.watchdog.Step(now, e) {
		d.mailbox.Go(func(context.Context) {
			e := performWatchdog(d.o.Watchdog, a)
			d.mailbox.Post(func(now time.Duration) { d.stepWatchdog(now, e) })
		})
	}
	if d.watchdog.report(d.log) {
		d.watchers.wake()
	}
}

func performWatchdog(w Watchdog, a claim.Action) claim.Event {
	switch a.(type) {
	case claim.OpenWatchdog:
		device, err := w.Open()
		return claim.Opened{Device: device, Err: err}
	case claim.FeedWatchdog:
		return claim.Fed{Err: w.Feed()}
	case claim.CloseWatchdog:
		return claim.Closed{Err: w.Close()}
	}
	panic(fmt.Sprintf("daemon: unknown action %T", a))
}

// report logs what changed, and reports whether anything did.
func (w *watchdog) report(log *slog.Logger) (changed bool) {
	v, was := w.View(), w.told
	w.told = v
	switch {
	case v.Open && !was.Open:
		log.Info("watchdog armed", "device", v.Device.Name, "timeout", v.Device.Timeout, "evidence", v.Device.Hard, "stops", v.Device.Stops)
	case !v.Open && was.Open:
		log.Info("watchdog stopped", "device", v.Device.Name)
	}
	if v.Trouble != was.Trouble && v.Trouble != "" {
		log.Error("watchdog", "error", v.Trouble)
	}
	if v.Starved != was.Starved && v.Starved {
		log.Error("the watchdog is not fed, and resets this machine unless that changes", "timeout", v.Device.Timeout, "reason", v.Reason)
	}
	return v != was
}

// reportEnd says what becomes of a watchdog that is still armed at the end: something may be up, or
// it can't be stopped.
func (w *watchdog) reportEnd(log *slog.Logger) {
	if v := w.View(); v.Open {
		log.Error("the watchdog is left armed and resets this machine, unless the daemon is restarted in time", "device", v.Device.Name, "timeout", v.Device.Timeout)
	}
}

// problems are what an operator should know of a node's own watchdog.
func (w *watchdog) problems(node string, groups []*group) (out []api.Problem) {
	v := w.View()
	add := func(code problem.Code, what, remedy string) {
		out = append(out, api.Problem{Code: code, Node: node, Device: v.Device.Name, What: "the watchdog of " + node + " " + what, Remedy: remedy})
	}
	if v.Trouble != "" {
		add(problem.WatchdogBroken, "does not work: "+v.Trouble, "check the device, and that no other program has it open")
	}
	if v.Starved {
		add(problem.WatchdogStarved, "is "+v.Reason, "it resets "+node+" unless that ends in time")
	}
	counts := func(g *group) bool { return g.protected() && g.o.Accept.Takes(arbiter.WatchdogAssumed) }
	if v.Open && !v.Device.Hard && slices.ContainsFunc(groups, counts) {
		add(problem.WatchdogSoft, "("+v.Device.Name+") stops with its kernel or its daemon: it is never evidence", "use a hardware watchdog, or a fence device")
	}
	if v.Open && !v.Device.Stops {
		add(problem.WatchdogUnstoppable, fmt.Sprintf("can't be stopped (nowayout): %v after the daemon ends it resets the machine", v.Device.Timeout), "load its driver with nowayout=0")
	}
	return out
}

// watchdogStatus is a node's watchdog as the ledger knows it, and of this node's own, which is nil
// for others, what went wrong.
func watchdogStatus(w arbiter.Watchdog, own *watchdog) *api.Watchdog {
	out := &api.Watchdog{Armed: w.Armed(), Device: w.Device, TimeoutMS: w.TimeoutMS, Evidence: w.Proves()}
	if own != nil {
		v := own.View()
		out.State, out.StateCode, out.Problem = v.Reason, v.ReasonCode, v.Trouble
	} else if !out.Armed {
		return nil
	}
	return out
}

// watched reports whether a group could be taken from a node once its watchdog has reset it: the group
// accepts that, the node has one, and if the node holds the group, one that proves something is armed.
func (v *view) watched(g *group, n Node) bool {
	holds := v.ledgerOf(g).Holder.Node == n.Name
	return n.Watchdog && g.o.Accept.Takes(arbiter.WatchdogAssumed) && (!holds || v.record.Nodes[n.Name].Watchdog.Proves())
}
