package daemon

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/verdict"
)

// paths are the last checks of the fence devices, by the node whose power they cut.
type paths map[string]path

type path struct {
	fault  error        // why no level works
	causes fence.Causes // the same, with codes and in a few words
	checks []checked
}

// checked is what a device said, and when.
type checked struct {
	fence.Health
	at time.Duration
}

// checkPause is how often, at least, every fence device is asked for its node's power, so that a path
// which would fail is known before it is needed.
const checkPause = time.Minute

// pauseOf is a node's own pause, up to a fifth shorter than [checkPause]: two nodes that started
// together don't go on to ask a BMC at the same instants, which many can't stand.
func pauseOf(node string) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(node))
	return checkPause - checkPause/5*time.Duration(h.Sum32()%100)/100
}

// checkPaths asks the fence devices of all other nodes, one device after the other.
func (c *client) checkPaths(ctx context.Context, o *Options, deliver func(node string, checks []fence.Health)) {
	tick := time.NewTicker(pauseOf(o.Node))
	defer tick.Stop()
	for {
		for _, n := range o.Nodes {
			plan := o.Fencing[n.Name]
			if plan == nil || n.Name == o.Node || ctx.Err() != nil {
				continue
			}
			known := c.newest()
			if known.Index == 0 { // this daemon has just begun
				known = c.latest(ctx)
			}
			deliver(n.Name, c.check(ctx, plan, o.compared(fence.Shot{Target: n.Name, Node: o.Node}, known)))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// check reads a node's devices; nobody is fenced, and no epoch is at stake. A level that is off
// while the node goes on beating is another machine's, or lies: no fence may find it off already,
// and prove what isn't so.
func (c *client) check(ctx context.Context, plan *fence.Plan, look fence.Shot) []fence.Health {
	checks := fence.Check(ctx, plan, look)
	wasOff := levelsOff(checks)
	if len(wasOff) == 0 || !c.beatsOn(ctx, look.Target) {
		return checks
	}
	for level := range wasOff {
		plan.Distrust(level)
	}
	checks = fence.Check(ctx, plan, look) // the node may have been switched on just after the first reading
	isOff := levelsOff(checks)
	for i, h := range checks {
		if wasOff[h.Level] && isOff[h.Level] {
			checks[i].Err = fmt.Errorf("%w: the device controls another machine, or reports a wrong state",
				api.Problem{Code: problem.FenceFalseOff, What: "it says off, and " + look.Target + " is running"})
		}
	}
	return checks
}

// levelsOff is the set of levels whose devices all read off.
func levelsOff(checks []fence.Health) map[int]bool {
	off := map[int]bool{}
	for _, h := range checks {
		off[h.Level] = true
	}
	for _, h := range checks {
		if h.Err != nil || h.Power != fence.PowerOff {
			delete(off, h.Level)
		}
	}
	return off
}

// beatsOn reports whether a node beats for a while from now on: more than once, as one beat may have been under way.
func (c *client) beatsOn(ctx context.Context, node string) bool {
	was := c.newest().Nodes[node]
	if was.Boot.IsZero() && c.Arbiter != nil { // this daemon has just begun, and knows nothing yet
		sysclock.Sleep(ctx, c.ttl)
		was = c.newest().Nodes[node]
	}
	if was.Boot.IsZero() || was.Fenced {
		return false
	}
	sysclock.Sleep(ctx, c.ttl)
	is := c.newest().Nodes[node]
	return is.Boot == was.Boot && is.Beat > was.Beat+1
}

// noteChecks keeps what a check found, unless a fence took the devices away from it: then the
// fence's own result says more.
func (d *Daemon) noteChecks(node string, checks []fence.Health) {
	if busy(checks) || d.mailbox.Context().Err() != nil {
		return
	}
	d.mailbox.Post(func(now time.Duration) {
		d.paths.note(node, newPath(now, checks), d.log)
		d.publisher.hurry() // the other nodes' verdicts wait for it
		d.watchers.wake()
	})
}

// busy reports whether a fence took the devices away from a check.
func busy(checks []fence.Health) bool {
	return slices.ContainsFunc(checks, func(h fence.Health) bool { return errors.Is(h.Err, fence.ErrBusy) })
}

func newPath(now time.Duration, checks []fence.Health) path {
	p := path{fault: fence.Fault(checks), causes: fence.FaultCauses(checks)}
	for _, h := range checks {
		p.checks = append(p.checks, checked{h, now})
	}
	return p
}

// proved is the path once a fence has worked, which checks the level that proved it.
func (p path) proved(now time.Duration, level int) path {
	p = path{checks: slices.Clone(p.checks)}
	for i, c := range p.checks {
		if c.Level == level {
			p.checks[i].Power, p.checks[i].Err, p.checks[i].at = fence.PowerOff, nil, now
		}
	}
	return p
}

// note replaces a node's path, and logs whether one works where that changed.
func (p paths) note(node string, is path, log *slog.Logger) {
	was := p[node]
	p[node] = is
	switch {
	case is.fault != nil && was.fault == nil:
		log.Error("no fence path works", "target", node, "reason", is.fault)
	case is.fault == nil && was.fault != nil:
		log.Info("a fence path works again", "target", node)
	}
}

// ok is a node's last check; nil when there was none.
func (p paths) ok(node string) *bool {
	if is, known := p[node]; known {
		ok := is.fault == nil
		return &ok
	}
	return nil
}

// status is the last check of each device, beside what the ledger has of the node's devices.
func (p path) status(now time.Duration, node string, recorded map[string]arbiter.Device) []api.FencePath {
	var out []api.FencePath
	for _, c := range p.checks {
		s := api.FencePath{
			Level: c.Level, Device: c.Device, OK: c.Ready(), Power: c.Power.String(), Identity: c.Identity,
			Recorded: recorded[c.Device].Identity, Cuts: fence.Cuts(c.Err), CheckAgeMS: (now - c.at).Milliseconds(),
		}
		cause := c.Cause()
		s.Code, s.Why, s.Remedy = cause.Code, cause.What, cause.Remedy(node)
		if c.Err != nil {
			s.Error = c.Err.Error()
		}
		out = append(out, s)
	}
	return out
}

// unidentified names the nodes with devices that know whose power they cut, and that nobody has
// looked at yet. What is wrong with a device comes first, and is said elsewhere.
func (v *view) unidentified() (out []api.Problem) {
	for _, n := range v.o.Nodes {
		known := func(h checked) bool {
			_, recorded := v.record.Devices[n.Name][h.Device]
			return h.Identity != "" && h.Err == nil && !recorded
		}
		_, beat := v.pulses[n.Name]
		away := beat && v.presence(n.Name) < verdict.IsAwaited // its test has to wait
		if v.known && !away && slices.ContainsFunc(v.paths[n.Name].checks, known) {
			out = append(out, api.Problem{
				Code: problem.FenceUnverified, Node: n.Name, What: fmt.Sprintf("nobody has checked that the fence devices of %s cut %[1]s", n.Name),
				Remedy: "do it once, on any other member", Command: problem.Solevip("fence", "test", n.Name), RunOn: v.o.Node,
			})
		}
	}
	return out
}
