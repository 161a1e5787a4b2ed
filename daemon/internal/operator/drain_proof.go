package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/drain"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/drainproof"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// handover is one attempt to leave this node without groups.
type handover struct {
	*Drains
	own   *arbiter.Drain
	had   []api.Group // as they were before the lock
	moves []api.SwitchoverAnswer
	// mayLoseSlots also applies to the way back.
	mayLoseSlots bool
}

// unserved says that a group has left this node, and its new holder doesn't serve it. That ends a
// drain for good, because another attempt would repeat the outage.
type unserved struct{ group, why string }

func (e unserved) Error() string { return e.why }

// unproved says that another member has given no proof in time.
type unproved struct {
	node   string
	report drainproof.Report
}

func (e unproved) Error() string {
	return e.node + " is not confirmed healthy: " + cmp.Or(e.report.Text(), "no report has arrived")
}

func (e unproved) asUnserved() unserved {
	why := fmt.Sprintf("%s did not serve after the move: %s", e.node, cmp.Or(e.report.Text(), "no report has arrived"))
	return unserved{e.report.Group, why}
}

// confirmMembers waits for the proof of every other member of this node's groups. So no group moves
// to a service that has just died, and no command stops the only one that works.
func (h *handover) confirmMembers(ctx context.Context) error {
	err := h.awaitProofs(ctx, func(s api.Status) (members []string) {
		for _, g := range s.Groups {
			if slices.Contains(g.Members, h.Self) {
				members = append(members, g.Members...)
			}
		}
		return members
	})
	missing, is := errors.AsType[unproved](err)
	hasLeft := func(g api.Group) bool { return g.Name == missing.report.Group && !switchesOver(g) }
	if is && slices.ContainsFunc(h.had, hasLeft) { // the lock itself has moved it
		return missing.asUnserved()
	}
	return err
}

// requestNewProofs discards the proofs so far, as soon as each of the groups is up on another node.
func (h *handover) requestNewProofs(ctx context.Context) error {
	var lost error
	err := h.await(ctx, renewalTime, func(s api.Status) string {
		if lost = h.findLost(s); lost != nil {
			return ""
		}
		for _, g := range h.present(s) {
			if g.Holder == h.Self || g.Holder == "" || !g.Held {
				return "no other member holds " + g.Name
			}
		}
		return ""
	})
	if err = cmp.Or(err, lost); err != nil {
		return err
	}
	return h.set(ctx, h.own, arbiter.DrainSwitching)
}

// confirmHolders waits for the proof of the nodes that hold this node's groups now.
func (h *handover) confirmHolders(ctx context.Context) error {
	err := h.awaitProofs(ctx, func(s api.Status) (holders []string) {
		for _, g := range h.present(s) {
			if g.Holder != h.Self && slices.Contains(g.Members, g.Holder) {
				holders = append(holders, g.Holder)
			} else { // adverts may come from an address that names no node
				holders = append(holders, g.Members...)
			}
		}
		return holders
	})
	if missing, is := errors.AsType[unproved](err); is {
		return missing.asUnserved()
	}
	return err
}

// awaitProofs returns when all the named nodes have answered the present state of the lock with proof.
func (h *handover) awaitProofs(ctx context.Context, nodes func(api.Status) []string) error {
	req, limit := drainproof.Request{Node: h.Self, Serial: h.own.Serial}, renewalTime
	for began := time.Now(); ; {
		r := h.Client.Newest()
		s, err := h.status(ctx)
		if err = cmp.Or(err, h.findLost(s)); err != nil {
			return err
		}
		if r.Nodes[h.Self].Drain.Serial > req.Serial {
			return errors.New("an operator has released the drain lock")
		}
		var worst unproved
		for _, n := range s.Nodes {
			if n.Name == h.Self || !slices.Contains(nodes(s), n.Name) || !drainproof.IsReportedBy(r.Nodes[n.Name]) {
				continue
			}
			report := drainproof.Answer(r.Nodes[n.Name], req)
			if n.Silent || n.Fenced {
				report = drainproof.Report{Result: drainproof.Failed, Why: "the daemon is not responding"}
			}
			limit = max(limit, renewalTime+report.Within)
			if report.Result != drainproof.Proved && (worst.node == "" || report.Result > worst.report.Result) {
				worst = unproved{n.Name, report}
			}
		}
		switch {
		case worst.node == "":
			return nil
		case worst.report.Result == drainproof.Failed, time.Since(began) > limit:
			return worst
		case !sleep.For(ctx, pollPause):
			return context.Cause(ctx)
		}
	}
}

// present returns the groups that this node had, as they are now.
func (h *handover) present(s api.Status) []api.Group {
	had := map[string]bool{}
	for _, g := range h.had {
		had[g.Name] = true
	}
	return slices.DeleteFunc(slices.Clone(s.Groups), func(g api.Group) bool { return !had[g.Name] })
}

// findLost is [unserved] if the target of a move no longer has its group.
func (h *handover) findLost(s api.Status) error {
	for _, m := range h.moves {
		if g := findGroup(s, m.Group); g.Epoch > m.Epoch || g.Epoch == m.Epoch && g.Holder != m.To {
			why := m.To + " did not keep " + g.Name + " after the move"
			for _, n := range s.Nodes {
				if n.Name == m.To && n.Ineligible[g.Name] != "" {
					why += ": " + n.Ineligible[g.Name]
				}
			}
			return unserved{g.Name, why}
		}
	}
	return nil
}

func findGroup(s api.Status, name string) api.Group {
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		return s.Groups[i]
	}
	return api.Group{}
}

// abort moves the groups back. The node keeps the lock: the other member may look healthy again once it
// holds nothing, and nobody would learn that its update is bad.
func (h *handover) abort(ctx context.Context, cause unserved) (back []api.SwitchoverAnswer, _ *api.Error) {
	what := []string{"the command was not run: " + cause.why}
	h.own.Failure = cause.why
	if err := h.set(ctx, h.own, arbiter.DrainAborted); err != nil {
		what = append(what, "the failure is not recorded: "+err.Error())
	}
	groups := slices.DeleteFunc(slices.Clone(h.had), func(g api.Group) bool { return !switchesOver(g) })
	if i := slices.IndexFunc(groups, func(g api.Group) bool { return g.Name == cause.group }); i > 0 {
		groups[0], groups[i] = groups[i], groups[0] // its clients are waiting
	}
	for _, g := range groups {
		switch moved, err := h.moveBack(ctx, g.Name); {
		case err != nil:
			what = append(what, g.Name+" did not move back: "+err.Error())
		case moved.From != moved.To:
			back = append(back, moved)
		}
	}
	return back, &api.Error{
		What: strings.Join(what, "; "),
		Hint: "this node keeps the drain lock; repair the other member, and run the same solevip node drain again; " +
			"to end the lock: " + problem.Solevip("node", "drain", "--release"),
	}
}

// moveBack switches a group over to this node, unless it comes back by a failover.
func (h *handover) moveBack(ctx context.Context, group string) (a api.SwitchoverAnswer, err error) {
	for attempt := 1; ; attempt++ {
		isBack := false
		// If the wait ends in vain, the switchover says what is in the way.
		_ = h.await(ctx, rejoinTime, func(s api.Status) string {
			g := findGroup(s, group)
			isBack = g.Holder == h.Self && g.Held
			if !isBack && (g.Holder == "" || g.Holder == h.Self || g.Suspect != "" || g.Next != "") {
				return group + " is moving"
			}
			return drain.Rejoining(s, group)
		})
		if isBack {
			return api.SwitchoverAnswer{}, nil
		}
		req := api.SwitchoverRequest{Group: group, To: h.Self, NoPin: true}
		a, err = h.switchover(ctx, req, terms{mayLoseSlots: h.mayLoseSlots})
		if err == nil || attempt == 2 { // the first may cross the holder's own release
			return a, err
		}
		sleep.For(ctx, time.Second)
	}
}
