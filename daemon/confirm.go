package daemon

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/vrrp"
)

// FenceConfirm records an operator's word that a node is dead, after asking whether anything says
// otherwise.
func (q *requests) FenceConfirm(ctx context.Context, req api.ConfirmRequest) error {
	if q.o.Ledger == nil {
		return &api.Error{What: "no group of this cluster has a ledger: there is nothing to confirm"}
	}
	if req.Former {
		return q.client.confirmFormer(ctx, q.o.Node, req)
	}
	ignored := strings.Fields(strings.ReplaceAll(req.IgnoreAdvertsFrom, ",", " "))
	if len(ignored) > maxIgnored {
		return &api.Error{What: fmt.Sprintf("at most %d senders of adverts can be ignored", maxIgnored), Hint: "drop their adverts in the firewall"}
	}
	if len(ignored) > 0 {
		req.Reason += " (ignoring adverts from " + strings.Join(ignored, ", ") + ")"
	}
	t, err := decide(ctx, q.withView, func(v *view) (target, error) {
		if _, back := v.formerBoot(req.Node); req.Returned && !back {
			return target{}, &api.Error{What: fmt.Sprintf("no group waits for a former boot of %s any more", req.Node), Hint: "see solevip status"}
		}
		return v.looksDead(req.Node, ignored...)
	})
	if err != nil {
		return err
	}
	if t.back && req.Reason != "" {
		req.Reason = "only its former boot: " + req.Reason
	}
	if q.o.Reachable != nil && !t.back && q.o.Reachable(ctx, req.Node) {
		return alive(req.Node, "its machine answers at the cluster port")
	}
	attest := arbiter.Attest{Node: q.o.Node, Target: t.boot, Seen: t.beat, Operator: req.Operator, Reason: req.Reason}
	if req.DryRun {
		return q.client.try(ctx, attest)
	}
	if err := q.client.agree(ctx, attest); err != nil {
		return disagreement(err)
	}
	q.log.Warn("an operator attested that a boot is dead", "target", req.Node, "boot", t.boot.String(), "operator", req.Operator, "reason", req.Reason)
	return nil
}

// target is the boot that an operator's word is about.
type target struct {
	boot arbiter.Boot
	beat uint64
	back bool // the node is back with a new boot
}

// looksDead finds the boot that is meant, and refuses when it gave a sign of life. The node may be back with a new boot, which gives such signs
// of its own.
func (v *view) looksDead(node string, ignored ...string) (target, error) {
	n, known := v.record.Nodes[node]
	former, back := v.formerBoot(node)
	if back {
		if sign := v.advertOf(node, former, ignored); sign != "" {
			return target{}, alive(node, sign)
		}
		return target{former, n.Beat, true}, nil
	}
	seen, silent := v.pulses[node].At, v.silentAt(node)
	switch {
	case !known:
		return target{}, &api.Error{What: fmt.Sprintf("the ledger knows no node %q", node), Hint: "see the names in solevip status"}
	case v.now < silent:
		return target{}, alive(node, fmt.Sprintf("its beat was seen %d ms ago; %v of silence are needed", (v.now-seen).Milliseconds(), silent-seen))
	case v.reconnectsFor(v.now, node) > 0:
		return target{}, v.reconnecting(node)
	}
	if sign := v.advertOf(node, arbiter.Boot{}, ignored); sign != "" {
		return target{}, alive(node, sign)
	}
	return target{former, n.Beat, false}, nil
}

// formerBoot is [view.suspectOf], and whether the node has registered on another kernel since.
func (v *view) formerBoot(node string) (former arbiter.Boot, back bool) {
	newest := v.record.Nodes[node].Boot
	former = v.suspectOf(node, newest)
	return former, former.Kernel != newest.Kernel && v.record.Current(newest)
}

// advertOf tells of an advert heard lately that a node sent, or may have sent: where it is a group's
// holder or suspect, one for that group from an address that no other node is known by. Where a former boot is named, only the groups
// that it is suspected of count.
func (v *view) advertOf(node string, former arbiter.Boot, ignored []string) string {
	for _, g := range v.groups {
		in := v.record.Groups[g.o.Name]
		if !former.IsZero() && in.Suspect != former {
			continue
		}
		involved := in.Holder.Node == node || in.Suspect.Node == node
		for _, r := range g.routers {
			for _, s := range r.senders {
				ago := fmt.Sprintf("was heard from %v %d ms ago", s.from, (v.now - s.at).Milliseconds())
				switch name := nameOf(v.o.Nodes, vrrp.Heard{From: s.from}); {
				case v.now >= s.at+claim.Takeover(v.o.TTL, v.o.Margin):
				case name == node:
					return fmt.Sprintf("its advert for %s %s", g.o.Name, ago)
				case involved && name == s.from.String() && !slices.Contains(ignored, name):
					return fmt.Sprintf("an advert for its group %s %s; find out who sends them, and if it is another machine, add --ignore-adverts-from %s", g.o.Name, ago, name)
				}
			}
		}
	}
	return ""
}

// suspectOf is the boot of a node that somebody waits for, or else its newest. One of another
// kernel comes first, as that can be confirmed while the node runs.
func (v *view) suspectOf(node string, newest arbiter.Boot) arbiter.Boot {
	found := newest
	for _, g := range v.record.Groups {
		if s := g.Suspect; s.Node == node && found.Kernel == newest.Kernel {
			found = s
		}
	}
	return found
}

// reconnecting refuses an operator's word about a silent node right after an outage of the ledger.
func (v *view) reconnecting(node string) error {
	return &api.Error{
		What: fmt.Sprintf("%s may be well: this node has only just reached the ledger, and %s may still be reconnecting", node, node),
		Hint: fmt.Sprintf("try again in %v", v.reconnectsFor(v.now, node).Truncate(time.Second)+time.Second),
	}
}

func alive(node, sign string) error {
	return &api.Error{
		What: fmt.Sprintf("%s shows signs of life: %s", node, sign),
		Hint: "cut its power first; if you confirm a running node as dead, two nodes may write to one database",
	}
}

// confirmFormer takes an operator's word that nothing of a node's former daemons is left, where the
// node runs and can't say so itself.
func (c *client) confirmFormer(ctx context.Context, self string, req api.ConfirmRequest) error {
	suspects := outlived(c.newest(), req.Node)
	if len(suspects) == 0 {
		return &api.Error{What: fmt.Sprintf("no group waits for a former daemon of %s", req.Node), Hint: "see solevip status; if the machine itself is dead: solevip fence confirm " + req.Node}
	}
	for _, b := range suspects {
		attest := arbiter.Attest{Node: self, Target: b, Operator: req.Operator, Reason: req.Reason}
		if req.DryRun {
			return c.try(ctx, attest)
		}
		if err := c.agree(ctx, attest); err != nil {
			return disagreement(err)
		}
		c.log.Warn("an operator attested that a former daemon is dead", "target", req.Node, "boot", b.String(), "operator", req.Operator, "reason", req.Reason)
	}
	return nil
}

// outlived are the former daemons of a node that are suspected, while the node runs.
func outlived(r arbiter.Record, node string) []arbiter.Boot {
	var out []arbiter.Boot
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		if s := r.Groups[name].Suspect; s.Node == node && r.Outlived(s) && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}
