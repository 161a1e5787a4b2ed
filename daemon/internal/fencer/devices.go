package fencer

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Devices are the fence devices of the other nodes. Its methods never switch the power, and are
// safe for concurrent use. Its fields must not change.
type Devices struct {
	Self   string
	UUID   string // of this node's hardware; "" if unknown
	Nodes  []string
	Plans  map[string]*fence.Plan // by the node whose power they cut
	ThenOn []string               // the nodes that are switched on again after a failover
	TTL    time.Duration
	Client *ledger.Client
	// Reachable and Pings probe a node's cluster port, and ping it. They may be nil.
	Reachable, Pings func(ctx context.Context, node string) bool
}

// VerifyTimeout is the longest time that a level of any node has to obey a command.
func (d *Devices) VerifyTimeout() (longest time.Duration) {
	for _, node := range d.Nodes {
		if plan := d.Plans[node]; plan != nil {
			longest = max(longest, plan.VerifyTimeout())
		}
	}
	return longest
}

// Request completes a fence request with the identities that the ledger has recorded, so that a
// device of the wrong node is noticed, and with the logins that were refused in a pending failover.
func (d *Devices) Request(s fence.Shot, r arbiter.Record) fence.Shot {
	recorded := r.Identities(s.Target)
	return s.WithIdentities(recorded).WithTrials(recorded).WithMachines(d.Machines(r)).WithFailover(failoverFrom(s.Target, r))
}

// failoverFrom returns the boot of a node that a group waits for, or "", and the devices that have
// refused a login in that failover.
func failoverFrom(node string, r arbiter.Record) (suspect string, refused []string) {
	for _, g := range r.Groups {
		if g.Suspect.Node == node {
			suspect = max(suspect, g.Suspect.String()) // the same one at each call
		}
	}
	for _, f := range r.Fences {
		// After an older epoch, the suspect may have returned and held the group again.
		if g := r.Groups[f.Group]; f.Target.Node != node || f.Target != g.Suspect || f.Epoch+1 < g.Epoch {
			continue
		}
		for _, c := range f.Why().All() {
			if c.Code == problem.FenceLoginRefused {
				refused = append(refused, c.Device)
			}
		}
	}
	return suspect, refused
}

// Machines returns the nodes' hardware UUIDs. This node knows its own before the ledger does.
func (d *Devices) Machines(r arbiter.Record) fence.Machines {
	m := fence.Machines{}
	for _, node := range d.Nodes {
		if uuid := r.Nodes[node].UUID; uuid != "" {
			m[node] = uuid
		}
	}
	if d.UUID != "" {
		m[d.Self] = d.UUID
	}
	return m
}

// checkPause is the longest time between two checks of a device. The checks find a broken path
// before it is needed.
const checkPause = time.Minute

// recheckPause is when a device that has just begun to fail is checked again, so that one lost answer
// pages nobody and replaces no standby. A script or agent may not report a refused login as such, so
// only [mayRepeat] allows more.
const recheckPause = 10 * time.Second

// pauseOf is a node's own pause, up to a fifth shorter than [checkPause]. It keeps nodes that
// started together from asking a BMC at the same instants, which many BMCs can't handle.
func pauseOf(node string) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(node))
	return checkPause - checkPause/5*time.Duration(h.Sum32()%100)/100
}

// Monitor checks the devices of all other nodes periodically, one after the other, until ctx ends.
// A request begins a further round, and is called when that has ended.
func (d *Devices) Monitor(
	ctx context.Context, requests <-chan func(), deliver func(node string, checks []fence.Health),
) {
	var requested func()
	tick := time.NewTicker(pauseOf(d.Self))
	defer tick.Stop()
	failing := map[string]bool{}
	for due := d.Nodes; ; {
		var recheck <-chan time.Time
		var again []string
		for _, node := range due {
			plan := d.Plans[node]
			if plan == nil || node == d.Self || ctx.Err() != nil {
				continue
			}
			known := d.Client.Newest()
			if known.Index == 0 { // this daemon has just begun
				known = d.Client.Latest(ctx)
			}
			checks := d.Check(ctx, plan, d.Request(fence.Shot{Target: node, Node: d.Self}, known))
			deliver(node, checks)
			fails := fence.Fault(checks) != nil && !Busy(checks)
			if fails && (!failing[node] || mayRepeat(checks)) {
				recheck, again = time.After(recheckPause), append(again, node)
			}
			failing[node] = fails
		}
		if requested != nil {
			requested()
			requested = nil
		}
		select {
		case requested = <-requests:
			due = d.Nodes
		case <-tick.C:
			due = d.Nodes
		case <-recheck:
			due = again
		case <-ctx.Done():
			return
		}
	}
}

// mayRepeat reports whether no device can have refused a login in these checks. An agent that runs
// out of time may have been retrying a wrong password.
func mayRepeat(checks []fence.Health) bool {
	harmless := []problem.Code{
		"", problem.FenceNotSent, problem.FenceNoAnswer, problem.FenceStarting, problem.FenceUnusable,
	}
	return !slices.ContainsFunc(checks, func(h fence.Health) bool {
		return !slices.Contains(harmless, h.Cause().Code) || errors.Is(h.Err, context.DeadlineExceeded)
	})
}

// Check reads a node's devices, and fences nobody. A level that reads off while the node keeps
// running belongs to another node, or is faulty. Check marks it as distrusted, so that no fence
// takes its reading as proof.
func (d *Devices) Check(ctx context.Context, plan *fence.Plan, req fence.Shot) []fence.Health {
	checks := fence.Check(ctx, plan, req)
	wasOff := levelsOff(checks)
	if len(wasOff) == 0 || !d.keepsRunning(ctx, req.Target) {
		return checks
	}
	for level := range wasOff {
		plan.Distrust(level)
	}
	checks = fence.Check(ctx, plan, req) // the node may have been switched on just after the first reading
	isOff := levelsOff(checks)
	for i, h := range checks {
		if wasOff[h.Level] && isOff[h.Level] {
			checks[i].Err = fmt.Errorf("%w: the device controls another machine, or reports a wrong state",
				api.Problem{Code: problem.FenceFalseOff, What: "the fence device reports off, but " + req.Target + " is running"})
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

// keepsRunning reports whether a node beats more than once in the next ttl, or its kernel answers
// after that. A single beat may already have been under way.
func (d *Devices) keepsRunning(ctx context.Context, node string) bool {
	was := d.Client.Newest().Nodes[node]
	if was.Boot.IsZero() && d.Client.HasLedger() { // this daemon has just begun, and knows nothing yet
		sleep.For(ctx, d.TTL)
		was = d.Client.Newest().Nodes[node]
	}
	if was.Boot.IsZero() || was.Fenced {
		return false
	}
	sleep.For(ctx, d.TTL)
	is := d.Client.Newest().Nodes[node]
	return is.Boot == was.Boot && (is.Renewals > was.Renewals+1 || !is.Fenced && d.answers(ctx, node).Certain)
}

// Busy reports whether a check was cut short because a fence needed the devices.
func Busy(checks []fence.Health) bool {
	return slices.ContainsFunc(checks, func(h fence.Health) bool { return errors.Is(h.Err, fence.ErrBusy) })
}
