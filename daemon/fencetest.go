package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
)

// FenceTest asks a node's devices now for its power and whose it is, and records the latter. It
// never shoots.
func (d *Daemon) FenceTest(ctx context.Context, req api.FenceTestRequest) ([]api.DeviceCheck, error) {
	plan, err := d.o.planFor(req.Node)
	if err != nil {
		return nil, err
	}
	ledger := d.client.latest(ctx)
	recorded := ledger.Identities(req.Node)
	look := d.o.compared(fence.Shot{Target: req.Node, Node: d.o.Node}, ledger)
	if req.Replaced {
		look = look.WithIdentities(nil)
	}
	checks := d.client.check(ctx, plan, look)
	if own := d.o.replacedBy(ledger, req.Node, checks); len(own) > 0 {
		maps.DeleteFunc(recorded, func(device, _ string) bool { return slices.Contains(own, device) })
		checks = d.client.check(ctx, plan, look.WithIdentities(recorded))
	}
	if busy(checks) {
		return nil, &api.Error{
			What: fmt.Sprintf("%s is being fenced by this node, so its devices are busy and were not tested", req.Node),
			Hint: "ask again when the attempt has ended: solevip fence history",
		}
	}
	if ctx.Err() == nil { // else the operator went away, and the devices did not fail
		d.noteChecks(req.Node, checks)
	}
	out := []api.DeviceCheck{}
	for _, h := range checks {
		c := api.DeviceCheck{
			Target: req.Node, Level: h.Level, Device: h.Device, Power: h.Power.String(), TookMS: h.Took.Milliseconds(), Identity: h.Identity,
		}
		if h.Err != nil {
			c.Error = h.Err.Error()
		} else if h.Identity != "" {
			c.Recorded, c.Error = d.identify(ctx, ledger, req, h)
		}
		out = append(out, c)
	}
	return out, nil
}

// compared is a shot with all that the ledger knows of whose power a device cuts. Of its own
// machine this node knows also before the ledger does.
func (o *Options) compared(s fence.Shot, r arbiter.Record) fence.Shot {
	return s.WithIdentities(r.Identities(s.Target)).WithMachines(o.machines(r))
}

func (o *Options) machines(r arbiter.Record) fence.Machines {
	m := fence.Machines{}
	for _, n := range o.Nodes {
		if uuid := r.Nodes[n.Name].UUID; uuid != "" {
			m[n.Name] = uuid
		}
	}
	if o.UUID != "" {
		m[o.Node] = o.UUID
	}
	return m
}

// replacedBy names the devices that say something else than is recorded, and are the node's for
// sure: its machine says the same of itself. That is not enough while an earlier boot of the node
// is suspected, because it may run on the machine that is recorded.
func (o *Options) replacedBy(r arbiter.Record, node string, checks []fence.Health) (devices []string) {
	for _, g := range r.Groups {
		if g.Suspect.Node == node && g.Suspect != r.Nodes[node].Boot {
			return nil
		}
	}
	for _, h := range checks {
		if errors.Is(h.Err, fence.ErrOtherMachine) && o.machines(r).Owner(h.Identity) == node {
			devices = append(devices, h.Device)
		}
	}
	return devices
}

// planFor is the plan of another node, or why there is none.
func (o *Options) planFor(node string) (*fence.Plan, error) {
	plan := o.Fencing[node]
	switch {
	case o.Arbiter:
		return nil, &api.Error{What: o.Node + " only votes and fences nobody", Hint: "ask on a member"}
	case node == o.Node:
		return nil, &api.Error{What: o.Node + " does not fence itself", Hint: "ask on another member"}
	case plan == nil:
		return nil, &api.Error{What: fmt.Sprintf("no fence device is configured for %q", node), Hint: "the file lists them under fencing, by node"}
	}
	return plan, nil
}

// unique is the text of a UUID, of which no two machines should have the same; outlets are numbered alike everywhere.
var unique = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// twin is another node's device that is recorded with the same UUID, as "NAME of NODE"; "" when
// there is none. A record of a device that the file doesn't have for that node any more says
// nothing: it may be from before a correction.
func (o *Options) twin(r arbiter.Record, req api.FenceTestRequest, identity string) string {
	if !unique.MatchString(identity) {
		return ""
	}
	for _, other := range slices.Sorted(maps.Keys(r.Devices)) {
		for _, name := range slices.Sorted(maps.Keys(r.Devices[other])) {
			if other != req.Node && strings.EqualFold(r.Devices[other][name].Identity, identity) && o.uses(other, name, req.Replaced) {
				return name + " of " + other
			}
		}
	}
	return ""
}

// uses reports whether the file has a device for a node. Of its own devices a node knows nothing,
// so that the operator decides whether one was replaced.
func (o *Options) uses(node, device string, replaced bool) bool {
	if plan := o.Fencing[node]; plan != nil {
		return slices.Contains(plan.Devices(), device)
	}
	return !replaced
}

// identify has the ledger record what a device said, unless it has it already.
func (q *requests) identify(ctx context.Context, ledger arbiter.Record, req api.FenceTestRequest, h fence.Health) (what, problem string) {
	was := ledger.Devices[req.Node][h.Device].Identity
	if was == h.Identity {
		return "as recorded", ""
	}
	if q.o.Ledger == nil {
		return "", ""
	}
	if twin := q.o.twin(ledger, req, h.Identity); twin != "" && q.o.machines(ledger).Owner(h.Identity) != req.Node {
		return "not recorded", fmt.Sprintf("it says %s, as the device %s does: is it the address of that machine? Where the machines do share a UUID, their identity cannot be checked before a fence; if the file was corrected: solevip fence test %s --replaced", h.Identity, twin, req.Node)
	}
	err := q.client.agree(ctx, arbiter.Identify{
		Node: q.o.Node, Target: req.Node, Device: h.Device, Identity: h.Identity, Was: was, Operator: req.Operator,
	})
	switch {
	case arbiter.RefusedAs(err) == arbiter.Stale && q.client.latest(ctx).Devices[req.Node][h.Device].Identity == h.Identity:
		return "as recorded", "" // by another test, meanwhile
	case err != nil:
		return "not recorded", "its identity was not recorded: " + disagreement(err).Error()
	case was != "":
		return "recorded, instead of " + was, ""
	}
	return "recorded", ""
}
