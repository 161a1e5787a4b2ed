package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// Fences serves the requests about fencing.
type Fences struct {
	Self      string
	Arbiter   bool // this node only votes
	HasGroups bool
	// Reachable reports whether something answers at a node's cluster port. It may be nil.
	Reachable func(ctx context.Context, node string) bool
	Loop      Loop
	Client    *ledger.Client
	Fencer    *fencer.Fencer
	Log       *slog.Logger
}

// FenceOff cuts a node's power. The ledger agrees to the order first, so that only one node fences,
// only once, and the operator is on record.
func (q *Fences) FenceOff(ctx context.Context, req api.FenceOffRequest) (api.FenceOffAnswer, error) {
	plan, err := q.planFor(req.Node)
	switch {
	case err != nil:
		return api.FenceOffAnswer{}, err
	case !q.Client.HasLedger():
		return api.FenceOffAnswer{}, &api.Error{What: "no group of this cluster has a ledger, so solevip can't fence", Hint: "use the fence device's own tool"}
	case req.Level < 0 || req.Level > plan.Levels():
		return api.FenceOffAnswer{}, &api.Error{What: fmt.Sprintf("%s has no fence level %d", req.Node, req.Level), Hint: "see the levels in solevip fence status"}
	case req.ThenOn && plan.CanPowerOn() != nil:
		return api.FenceOffAnswer{}, &api.Error{
			What: fmt.Sprintf("%s could not be powered on again: %v", req.Node, plan.CanPowerOn()),
			Hint: "power the node off with solevip fence off " + req.Node + ", and power it on yourself",
		}
	}
	planner := func(cl *snapshot.Cluster, underWay []arbiter.Boot) (arbiter.Order, error) {
		return planOrder(cl, req, underWay)
	}
	if req.DryRun {
		return api.FenceOffAnswer{Node: req.Node}, q.Fencer.TryOrder(ctx, planner)
	}
	return q.Fencer.Order(ctx, req, planner)
}

// planOrder returns the command for a request. It refuses likely mistakes, such as fencing a
// healthy holder.
func planOrder(cl *snapshot.Cluster, req api.FenceOffRequest, underWay []arbiter.Boot) (arbiter.Order, error) {
	n, known := cl.Record.Nodes[req.Node]
	well := !cl.Silent(req.Node)
	held := cl.Record.HeldBy(n.Boot)
	switch promised := refuseIfPromised(cl, req.Node); {
	case !cl.Known:
		return arbiter.Order{}, errUnread
	case !known:
		return arbiter.Order{}, &api.Error{What: fmt.Sprintf("the ledger knows no node %q", req.Node), Hint: "see the names in solevip status"}
	case slices.ContainsFunc(underWay, func(b arbiter.Boot) bool { return b.Node == req.Node }):
		// The ledger would merge both orders, and lose the first operator.
		return arbiter.Order{}, &api.Error{What: req.Node + " is being fenced by this node already, on an operator's order", Hint: "see solevip fence history"}
	case n.Cycle.Owed && req.ThenOn && (n.Fenced || !well): // the order would end that duty, and find the node off
		return arbiter.Order{}, &api.Error{
			What: req.Node + " has yet to be powered on again after its last fence", Hint: "see solevip fence history",
		}
	case n.Fenced && !req.Force && !n.Cycle.Owed:
		return arbiter.Order{}, &api.Error{
			What: fmt.Sprintf("%s has already been fenced or confirmed dead", req.Node),
			Hint: "if the node is still running: solevip fence off " + req.Node + " --force",
		}
	case well && !req.Force && len(held) > 0:
		return arbiter.Order{}, &api.Error{
			What: fmt.Sprintf("%s holds %s and is healthy", req.Node, held[0]),
			Hint: "move its groups away first: solevip switchover " + held[0] + "; or, to fence it anyway: solevip fence off " + req.Node + " --force",
		}
	case !req.Force && promised != nil:
		return arbiter.Order{}, promised
	case !req.Force && len(held) > 0 && cl.ReconnectsFor(req.Node) > 0:
		return arbiter.Order{}, reconnecting(cl, req.Node)
	}
	c := arbiter.Order{
		Boot: cl.Boot, Target: n.Boot, Seen: n.Renewals, Force: req.Force, Operator: req.Operator, Reason: req.Reason,
	}
	c.Force = c.Force || n.Fenced // it keeps a node off that would be switched on again
	if f, open := cl.Record.OpenFence(req.Node); open && cl.Silent(f.By.Node) {
		c.Rival = arbiter.Rival{Boot: f.By, Renewals: cl.Record.Nodes[f.By.Node].Renewals}
	}
	return c, nil
}

// planFor returns the fence plan for another node, or why there is none.
func (q *Fences) planFor(node string) (*fence.Plan, error) {
	plan := q.Fencer.Devices().Plans[node]
	switch {
	case q.Arbiter:
		return nil, &api.Error{What: q.Self + " is an arbiter, and does not fence", Hint: "run the command on a member"}
	case node == q.Self:
		return nil, &api.Error{What: q.Self + " does not fence itself", Hint: "run the command on another member"}
	case plan == nil:
		return nil, &api.Error{What: fmt.Sprintf("no fence device is configured for %q", node), Hint: "add one under fencing in the configuration"}
	}
	return plan, nil
}

// FenceUnfence lets a node that came back after a fence hold groups again.
func (q *Fences) FenceUnfence(ctx context.Context, req api.UnfenceRequest) error {
	if !q.Client.HasLedger() {
		return &api.Error{What: "no group of this cluster has a ledger: no node is fenced"}
	}
	boot := q.Client.Newest().Nodes[req.Node].Boot
	if boot.IsZero() {
		return &api.Error{What: fmt.Sprintf("the ledger knows no node %q", req.Node), Hint: "see the names in solevip status"}
	}
	if err := q.Client.Agree(ctx, arbiter.Unfence{Node: q.Self, Target: boot, Operator: req.Operator}); err != nil {
		return ledger.Explain(err)
	}
	q.Log.Warn("an operator unfenced a node; the node may hold groups again", "target", req.Node, "operator", req.Operator)
	return nil
}

// FenceConfirm records an operator's statement that a node is dead, unless anything shows that it
// runs.
func (q *Fences) FenceConfirm(ctx context.Context, req api.ConfirmRequest) error {
	if !q.Client.HasLedger() {
		return &api.Error{What: "no group of this cluster has a ledger: there is nothing to confirm"}
	}
	snap, err := q.Loop.Snapshot(ctx)
	if err != nil {
		return err
	}
	if !snap.Cluster.Known {
		return errUnread
	}
	if err := refuseIfPromised(snap.Cluster, req.Node); err != nil {
		return err
	}
	if req.Former {
		return q.confirmFormer(ctx, req)
	}
	ignored := strings.Fields(strings.ReplaceAll(req.IgnoreAdvertsFrom, ",", " "))
	if len(ignored) > snapshot.MaxIgnoredSenders {
		return &api.Error{What: fmt.Sprintf("at most %d senders of adverts can be ignored", snapshot.MaxIgnoredSenders), Hint: "drop their adverts in the firewall"}
	}
	if len(ignored) > 0 {
		req.Reason += " (ignoring adverts from " + strings.Join(ignored, ", ") + ")"
	}
	if _, back := snap.Cluster.FormerBoot(req.Node); req.Returned && !back {
		return &api.Error{What: fmt.Sprintf("no group waits for a previous boot of %s any more", req.Node), Hint: "see solevip status"}
	}
	t, err := looksDead(snap, req.Node, ignored...)
	if err != nil {
		return err
	}
	if t.back && req.Reason != "" {
		req.Reason = "only its former boot: " + req.Reason
	}
	if q.Reachable != nil && !t.back && q.Reachable(ctx, req.Node) {
		return alive(req.Node, "the machine responds on the cluster port")
	}
	attest := arbiter.Attest{Node: q.Self, Target: t.boot, Seen: t.renewals, Operator: req.Operator, Reason: req.Reason}
	if req.DryRun {
		return q.Client.Try(ctx, attest)
	}
	if err := q.Client.Agree(ctx, attest); err != nil {
		return ledger.Explain(err)
	}
	q.Log.Warn("an operator confirmed that a node is down", "target", req.Node, "boot", t.boot.String(), "operator", req.Operator, "reason", req.Reason)
	return nil
}

// deadBoot is the boot that an operator confirms as dead.
type deadBoot struct {
	boot     arbiter.Boot
	renewals uint64
	back     bool // the node is back with a new boot
}

// looksDead finds the boot that the operator means, and refuses if it still seems to run. The beats
// of a newer boot of the same node don't count against that.
func looksDead(snap *snapshot.Snapshot, node string, ignored ...string) (deadBoot, error) {
	cl := snap.Cluster
	n, known := cl.Record.Nodes[node]
	former, back := cl.FormerBoot(node)
	if back {
		if sign := advertOf(snap, node, former, ignored); sign != "" {
			return deadBoot{}, alive(node, sign)
		}
		return deadBoot{former, n.Renewals, true}, nil
	}
	seen, silent := cl.Pulses[node].At, cl.SilentAt(node)
	switch {
	case !known:
		return deadBoot{}, &api.Error{What: fmt.Sprintf("the ledger knows no node %q", node), Hint: "see the names in solevip status"}
	case cl.Now < silent:
		return deadBoot{}, alive(node, fmt.Sprintf("the last lease renewal was %d ms ago; %v must pass without one", (cl.Now-seen).Milliseconds(), silent-seen))
	case cl.ReconnectsFor(node) > 0:
		return deadBoot{}, reconnecting(cl, node)
	}
	if sign := advertOf(snap, node, arbiter.Boot{}, ignored); sign != "" {
		return deadBoot{}, alive(node, sign)
	}
	return deadBoot{former, n.Renewals, false}, nil
}

// advertOf describes a recent advert that a node sent or may have sent, or is "". An advert from an
// unknown address counts if the node is that group's holder or suspect. If former is set, only the
// groups that suspect that boot count.
func advertOf(snap *snapshot.Snapshot, node string, former arbiter.Boot, ignored []string) string {
	cl := snap.Cluster
	for _, g := range snap.Groups {
		in := cl.Record.Groups[g.Name]
		if !former.IsZero() && in.Suspect != former {
			continue
		}
		involved := in.Holder.Node == node || in.Suspect.Node == node
		for _, r := range g.Routers {
			for _, s := range r.Senders {
				ago := fmt.Sprintf("was heard from %v %d ms ago", s.From, (cl.Now - s.At).Milliseconds())
				switch name := snapshot.SenderName(cl.Nodes, s.From); {
				case cl.Now >= s.At+claim.Takeover(cl.TTL, cl.Margin):
				case name == node:
					return fmt.Sprintf("a VRRP advert for %s %s", g.Name, ago)
				case involved && name == s.From.String() && !slices.Contains(ignored, name):
					return fmt.Sprintf("a VRRP advert for its group %s %s; find the sender, and if that is another host, add --ignore-adverts-from %s", g.Name, ago, name)
				}
			}
		}
	}
	return ""
}

// reconnecting is the refusal to treat a silent node as dead right after an outage of the ledger.
func reconnecting(cl *snapshot.Cluster, node string) error {
	return &api.Error{
		What: fmt.Sprintf("%s may be healthy: this node has only just reached the ledger, and %s may still be reconnecting", node, node),
		Hint: fmt.Sprintf("try again in %v", cl.ReconnectsFor(node).Truncate(time.Second)+time.Second),
	}
}

func alive(node, sign string) error {
	return &api.Error{
		What: fmt.Sprintf("%s shows signs of life: %s", node, sign),
		Hint: "power the node off first; if you confirm a running node as dead, two nodes may write to one database",
	}
}

// confirmFormer records an operator's statement that nothing is left of a node's former daemons. It
// is for a node that runs, but can't prove that itself.
func (q *Fences) confirmFormer(ctx context.Context, req api.ConfirmRequest) error {
	suspects := outlived(q.Client.Newest(), req.Node)
	if len(suspects) == 0 {
		return &api.Error{What: fmt.Sprintf("no group waits for a previous daemon of %s", req.Node), Hint: "see solevip status; if the machine itself is dead: solevip fence confirm " + req.Node}
	}
	for _, b := range suspects {
		attest := arbiter.Attest{Node: q.Self, Target: b, Operator: req.Operator, Reason: req.Reason}
		if req.DryRun {
			return q.Client.Try(ctx, attest)
		}
		if err := q.Client.Agree(ctx, attest); err != nil {
			return ledger.Explain(err)
		}
		q.Log.Warn("an operator confirmed that a previous daemon has stopped", "target", req.Node, "boot", b.String(), "operator", req.Operator, "reason", req.Reason)
	}
	return nil
}

// outlived returns the suspected former daemons of a node that runs.
func outlived(r arbiter.Record, node string) []arbiter.Boot {
	var out []arbiter.Boot
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		if s := r.Groups[name].Suspect; s.Node == node && r.Outlived(s) && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// FenceTest reads the power state and the identity from a node's devices, and records the identity.
// It never cuts the power.
func (q *Fences) FenceTest(ctx context.Context, req api.FenceTestRequest) ([]api.DeviceCheck, error) {
	plan, err := q.planFor(req.Node)
	if err != nil {
		return nil, err
	}
	record := q.Client.Latest(ctx)
	recorded := record.Identities(req.Node)
	probe := q.Fencer.Devices().Request(fence.Shot{Target: req.Node, Node: q.Self, Test: true}, record)
	plan.RetryLogins()
	if req.Replaced {
		probe = probe.WithIdentities(nil)
	}
	checks := q.Fencer.Devices().Check(ctx, plan, probe)
	if own := q.replacedBy(record, req.Node, checks); len(own) > 0 {
		maps.DeleteFunc(recorded, func(device, _ string) bool { return slices.Contains(own, device) })
		checks = q.Fencer.Devices().Check(ctx, plan, probe.WithIdentities(recorded))
	}
	if fencer.Busy(checks) {
		return nil, &api.Error{
			What: fmt.Sprintf("%s is being fenced by this node, so its devices are busy and were not tested", req.Node),
			Hint: "try again when the attempt has ended: solevip fence history",
		}
	}
	if ctx.Err() == nil { // else the operator went away, and the devices did not fail
		q.Fencer.RecordChecks(req.Node, checks)
	}
	out := []api.DeviceCheck{}
	for _, h := range checks {
		c := api.DeviceCheck{
			Target: req.Node, Level: h.Level, Device: h.Device, Power: h.Power.String(), TookMS: h.Took.Milliseconds(), Identity: h.Identity,
			Warning: fence.Warning(ctx, plan, h),
		}
		if h.Locked != "" {
			c.Warning = strings.TrimSuffix(req.Node+" can't be powered off now: "+h.Locked+"; "+c.Warning, "; ")
		}
		if h.Err != nil {
			c.Error, c.NeedsShoot = h.Err.Error(), errors.Is(h.Err, fence.ErrFailedTrial)
		} else if h.Identity != "" {
			c.Recorded, c.Error = q.identify(ctx, record, req, h)
		}
		out = append(out, c)
	}
	return out, nil
}

// replacedBy names the devices whose identity differs from the recorded one, but equals the UUID
// that the node reports of itself. It names none while an earlier boot of the node is suspected,
// because that boot may run on the recorded hardware.
func (q *Fences) replacedBy(r arbiter.Record, node string, checks []fence.Health) (devices []string) {
	for _, g := range r.Groups {
		if g.Suspect.Node == node && g.Suspect != r.Nodes[node].Boot {
			return nil
		}
	}
	for _, h := range checks {
		if errors.Is(h.Err, fence.ErrOtherMachine) && q.Fencer.Devices().Machines(r).Owner(h.Identity) == node {
			devices = append(devices, h.Device)
		}
	}
	return devices
}

// uuidPattern matches the identities that no two nodes should share. Others, such as outlet
// numbers, repeat everywhere.
var uuidPattern = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// twin returns another node's device that is recorded with the same UUID, as "NAME of NODE", or "".
// It ignores a device that is no longer configured for that node, because the record may predate a
// correction.
func (q *Fences) twin(r arbiter.Record, req api.FenceTestRequest, identity string) string {
	if !uuidPattern.MatchString(identity) {
		return ""
	}
	for _, other := range slices.Sorted(maps.Keys(r.Devices)) {
		for _, name := range slices.Sorted(maps.Keys(r.Devices[other])) {
			if other != req.Node && strings.EqualFold(r.Devices[other][name].Identity, identity) && q.uses(other, name, req.Replaced) {
				return name + " of " + other
			}
		}
	}
	return ""
}

// uses reports whether a device is configured for a node. A node does not know its own devices, so
// there the operator says whether one was replaced.
func (q *Fences) uses(node, device string, replaced bool) bool {
	if plan := q.Fencer.Devices().Plans[node]; plan != nil {
		return slices.Contains(plan.Devices(), device)
	}
	return !replaced
}

// identify records a device's identity in the ledger, unless it is there already.
func (q *Fences) identify(ctx context.Context, record arbiter.Record, req api.FenceTestRequest, h fence.Health) (what, problem string) {
	was := record.Devices[req.Node][h.Device].Identity
	if was == h.Identity {
		return "as recorded", ""
	}
	if !q.Client.HasLedger() {
		return "", ""
	}
	if twin := q.twin(record, req, h.Identity); twin != "" && q.Fencer.Devices().Machines(record).Owner(h.Identity) != req.Node {
		return "not recorded", fmt.Sprintf("the device reports machine UUID %s, as does the device %s: check that the address isn't that machine's. If the machines do share a UUID, their identity cannot be checked before a fence; if the configuration was corrected: solevip fence test %s --replaced", h.Identity, twin, req.Node)
	}
	err := q.Client.Agree(ctx, arbiter.Identify{
		Node: q.Self, Target: req.Node, Device: h.Device, Identity: h.Identity, Was: was, Operator: req.Operator,
	})
	switch {
	case arbiter.RefusedAs(err) == arbiter.Stale && q.Client.Latest(ctx).Devices[req.Node][h.Device].Identity == h.Identity:
		return "as recorded", "" // by another test, meanwhile
	case err != nil:
		return "not recorded", "the device's identity was not recorded: " + ledger.Explain(err).Error()
	case was != "":
		return "recorded, instead of " + was, ""
	}
	return "recorded", ""
}

// Maintenance begins or ends a time in which nobody is fenced automatically.
func (q *Fences) Maintenance(ctx context.Context, req api.MaintenanceRequest) (api.MaintenanceAnswer, error) {
	var none api.MaintenanceAnswer
	if !q.Client.HasLedger() {
		return none, &api.Error{What: "no group of this cluster has a ledger: no node is fenced anyway"}
	}
	if !q.HasGroups { // on shared arbiters a maintenance would not reach the tenants
		return none, &api.Error{
			What: "this cluster has no group: no node is fenced in it",
			Hint: "a maintenance applies to one cluster: run the command on a node of that cluster; solevip status lists the clusters served here",
		}
	}
	err := q.Client.Agree(ctx, arbiter.Maintain{
		Node: q.Self, On: req.On, Seen: q.Client.Newest().Maintenance.Serial, ForMS: req.ForMS, Operator: req.Operator, Reason: req.Reason,
	})
	switch {
	case !req.On && req.Operator != "" && arbiter.RefusedAs(err) == arbiter.Unacceptable: // there is none to end
		return none, nil
	case err != nil:
		return none, ledger.Explain(err)
	}
	a := api.MaintenanceAnswer{Changed: true}
	if req.On { // it has begun, whether or not the loop answers
		if snap, err := q.Loop.Snapshot(ctx); err == nil {
			a.Warning = heldBack(snap)
		}
	}
	return a, nil
}

// heldBack names a node whose groups wait for its fence, or will do so when its lease ends. It is
// zero if there is none.
func heldBack(snap *snapshot.Snapshot) api.Problem {
	cl := snap.Cluster
	for _, n := range cl.Nodes {
		var names []string
		late := n.Name != cl.Self && cl.Now > cl.Pulses[n.Name].At+cl.TTL/2 && !cl.Failsafe(n.Name)
		for _, g := range snap.Groups {
			in := cl.Record.Groups[g.LedgerName]
			if (in.Protection == arbiter.ProtectFence || g.Config.Database) && (in.Suspect.Node == n.Name || in.Holder.Node == n.Name && late) {
				names = append(names, g.Name)
			}
		}
		if len(names) == 0 {
			continue
		}
		p := api.Problem{
			Code: problem.Maintenance, Node: n.Name, Group: names[0], Remedy: "to allow the failover", Command: problem.Solevip("maintenance", "off"),
			What: n.Name + " has not released " + names[0],
		}
		if late {
			p.What = n.Name + " is not responding, and held " + names[0]
		}
		if len(names) > 1 {
			p.Group, p.What = "", fmt.Sprintf("%s and %d more", p.What, len(names)-1)
		}
		p.What += ", which no other node takes over during the maintenance"
		return p
	}
	return api.Problem{}
}
