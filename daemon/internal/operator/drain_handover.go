package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/drain"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/problem"
)

// refuseDrain says why this node can't be drained with this configuration, or is nil.
func refuseDrain(snap *snapshot.Snapshot) *api.Error {
	cl := snap.Cluster
	if voters := cl.Health.Voters; len(voters) < 3 && slices.Contains(voters, cl.Self) {
		return &api.Error{
			What: problem.NewNoSpareVote(cl.Self).What,
			Hint: "a drain needs three voting nodes; add an arbiter",
		}
	}
	for _, g := range snap.Groups {
		switch others := successors(g.Config, cl.Self); {
		case !g.Config.Member || slices.Contains(g.Config.Async, cl.Self):
		case others == 0:
			return &api.Error{
				What: fmt.Sprintf("%s is the only member that can hold %s", cl.Self, g.Name),
				Hint: "add a member, or run the command without node drain and accept the outage",
			}
		case others == 1 && g.Config.NeverAlone:
			return &api.Error{
				What: fmt.Sprintf("%s has alone_after: never, so its commits would wait while %s is away", g.Name, cl.Self),
				Hint: "add a third member, or set a duration for alone_after while you update the nodes",
			}
		}
	}
	return nil
}

// refuseHolder says why only an operator can move one of this node's groups, or is nil.
func refuseHolder(s api.Status) *api.Error {
	for _, g := range drain.Held(s, s.Node) {
		for _, n := range s.Nodes {
			if manager := n.Managers[g.Name]; manager != "" && n.Name != s.Node {
				return &api.Error{
					What: fmt.Sprintf("%s is the primary of %s, which only %s can change", s.Node, g.Name, manager),
					Hint: "switch over with " + manager + ", and run the drain again",
				}
			}
		}
	}
	return nil
}

// successors counts the other members that the configuration lets hold a group.
func successors(c *snapshot.GroupConfig, self string) (n int) {
	for _, member := range c.Members {
		if member != self && !slices.Contains(c.Async, member) {
			n++
		}
	}
	return n
}

// switchesOver reports whether a drain moves a group by a switchover. The others leave by package fitness.
func switchesOver(g api.Group) bool {
	return g.Protection != string(arbiter.ProtectVRRP) && g.Reads == ""
}

// drainRequest asks for the switchover that moves a group away from a drained node.
func drainRequest(s api.Status, g api.Group) api.SwitchoverRequest {
	return api.SwitchoverRequest{Group: g.Name, To: drain.Target(s, g), NoPin: true}
}

// whyNotSpared adds the checks of the switchovers to [drain.Obstacle]. Nobody may be there to read a
// warning, so that is an obstacle too.
func whyNotSpared(snap *snapshot.Snapshot, s api.Status, repeats bool) string {
	if why := drain.Obstacle(s, repeats); why != "" {
		return why
	}
	forecaster := status.Forecaster(snap)
	for _, held := range drain.Held(s, s.Node) {
		g := snap.Group(held.Name)
		if g == nil || !switchesOver(held) {
			continue
		}
		p, err := planWith(forecaster, snap, g, drainRequest(s, held))
		switch err = cmp.Or(err, refuseForServices(snap, g, p), p.refuseUnattended(g.Name)); {
		case err != nil:
			return err.Error()
		case !p.warning.IsZero():
			return fmt.Sprintf("%s may fail to take over %s: %s", p.to, g.Name, p.warning.What)
		}
	}
	return ""
}

// renewalTime is how long all nodes may take to renew their leases once, whatever the ttl.
const renewalTime = 20 * time.Second

// confirm checks for an obstacle again under the lock. A node that died a moment ago still looks alive,
// so each must renew its lease first.
func (q *Drains) confirm(ctx context.Context, obstacle func(api.Status) string) error {
	began := time.Now()
	return q.await(ctx, renewalTime, func(s api.Status) string {
		for _, n := range s.Nodes {
			if n.RenewalAgeMS >= time.Since(began).Milliseconds() {
				return n.Name + " is not responding"
			}
		}
		return obstacle(s)
	})
}

// rejoinTime is how long a former primary may take to replicate before the command runs.
const rejoinTime = 2 * time.Minute

// handOver moves this node's groups to other members. Where a third member can be the synchronous
// standby, that replaces this node, so commits stay protected.
func (q *Drains) handOver(ctx context.Context, h *handover) error {
	s, err := q.status(ctx)
	if err != nil {
		return err
	}
	refused := q.switchAllOver(ctx, h, s)
	if _, is := errors.AsType[unserved](refused); is || refused != nil && len(h.moves) == 0 {
		return refused
	}
	if refused != nil { // the groups that have moved must be served all the same
		h.had = slices.DeleteFunc(h.had, func(g api.Group) bool {
			return !slices.ContainsFunc(h.moves, func(m api.SwitchoverAnswer) bool { return m.Group == g.Name })
		})
	}
	if len(h.had) > 0 {
		if err = h.requestNewProofs(ctx); err == nil {
			err = h.confirmHolders(ctx)
		}
	}
	if err = cmp.Or(err, refused); err != nil {
		return err
	}
	// A former primary is restarted or rewound, which the command must not interrupt. One that doesn't
	// come back is updated all the same, and then keeps the lock.
	for _, m := range h.moves {
		_ = q.await(ctx, rejoinTime, func(s api.Status) string { return drain.Rejoining(s, m.Group) })
		if err := q.awaitClients(ctx, m.Group); err != nil {
			return err
		}
	}
	for _, g := range s.Groups {
		if g.Database != nil {
			if err := q.leaveStandby(ctx, g.Name); err != nil {
				return err
			}
		}
	}
	if err := h.confirmHolders(ctx); err != nil { // the waits above may have taken minutes
		return err
	}
	return q.await(ctx, renewalTime, func(s api.Status) string {
		if held := drain.Held(s, q.Self); len(held) > 0 {
			return q.Self + " still holds " + held[0].Name
		}
		return ""
	})
}

// switchAllOver ends at the first switchover that fails. That is [unserved] if its target had the group.
func (q *Drains) switchAllOver(ctx context.Context, h *handover, s api.Status) error {
	for _, g := range drain.Held(s, q.Self) {
		if findGroup(api.Status{Groups: h.had}, g.Name).Name == "" { // it has come here under the lock
			h.had = append(h.had, g)
		}
		if !switchesOver(g) {
			continue
		}
		req := drainRequest(s, g)
		moved, err := q.switchover(ctx, req, terms{mayLoseSlots: h.mayLoseSlots, unattended: true})
		if err != nil && ctx.Err() == nil && q.Client.Newest().Groups[g.Name].Epoch > g.Epoch {
			return unserved{g.Name, err.Error()}
		} else if err != nil {
			return err
		}
		h.moves = append(h.moves, moved)
	}
	return nil
}

// clientsMissing ends a drain for good. Another attempt after the way back would repeat the outage.
type clientsMissing struct{ refusal *api.Error }

func (e clientsMissing) Error() string { return e.refusal.What }

// awaitClients keeps this node as the way back until a database's clients have followed its move.
func (q *Drains) awaitClients(ctx context.Context, group string) error {
	var missing error
	err := q.await(ctx, rejoinTime, func(s api.Status) string {
		i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group && g.Database != nil })
		switch {
		case i < 0:
			return ""
		case s.Groups[i].Database.Clients == api.ClientsMissing:
			missing = clientsMissing{&api.Error{
				What: "the command was not run: " + drain.AwaitsClients(s.Groups[i]),
				Hint: "to move back: " + problem.Solevip("switchover", group, "--to", q.Self),
			}}
			return ""
		}
		return drain.AwaitsClients(s.Groups[i])
	})
	return cmp.Or(err, missing)
}

// leaveStandby returns when another member is a database's synchronous standby, unless none can be.
func (q *Drains) leaveStandby(ctx context.Context, group string) error {
	_, g, err := q.Loop.Group(ctx, group)
	if err != nil || g == nil || !g.Config.Member || successors(g.Config, q.Self) < 2 {
		return err
	}
	var spare string
	err = q.await(ctx, 2*replaceTime, func(s api.Status) string {
		i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group && g.Database != nil })
		if i < 0 {
			return noSuchGroup(group).Error()
		}
		if d := s.Groups[i].Database; d.Standby == q.Self && d.Spare != "" {
			spare = d.Spare
		} else if d.Standby == q.Self || d.Standby == "" {
			return fmt.Sprintf("no replica is ready to replace %s as the synchronous standby of %s", q.Self, group)
		}
		return ""
	})
	if spare == "" {
		return err
	}
	return makeStandby(ctx, q.Loop, group, move{to: spare})
}
