package apply

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/drain"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/problem"
)

//go:embed retire.sh
var retireScript string

// checkRemoval refuses to remove a node that the cluster needs.
func checkRemoval(c *cluster) error {
	name, conf := c.remove, c.dir.Config
	for _, s := range c.statuses() {
		m, _ := findMachine(s, name)
		switch g, needed := findDependent(s, name); {
		case needed:
			return hint.With(fmt.Errorf("%s is the holder or the primary of %s, or may still have its VIP up", name, g),
				"run "+problem.Solevip("switchover", g)+" on a node first, or wait until "+name+" is fenced")
		case isResponding(m) && !c.leaving.isConnected():
			return fmt.Errorf("%s is running, and can't be stopped: %w", name, c.leaving.unreachable)
		case isResponding(m) && !c.leaving.isRunning() && !c.leaving.hasState:
			return fmt.Errorf("ssh %s leads to a machine on which no daemon has run", name)
		case c.force:
		case !s.Protected() && !c.leaving.isConnected(): // without a ledger, nothing shows that it has stopped
			return hint.With(c.leaving.unreachable, "if the machine is off for good, add --force")
		case m.Voter != nil && len(conf.Cluster.Nodes) < 3:
			return hint.With(fmt.Errorf("without %s, one failure would cost the quorum", name),
				"add an arbiter first, with solevip init --add-arbiter, or add --force")
		case findExposed(s, name) != "":
			return hint.With(fmt.Errorf("without %s, no other member could take over %s", name, findExposed(s, name)),
				"repair that first, or add --force")
		}
	}
	return nil
}

// findDependent returns a group that needs a node now.
func findDependent(s api.Status, node string) (group string, found bool) {
	for _, g := range s.Groups {
		if slices.Contains([]string{g.Holder, g.Suspect, g.Next}, node) && g.Reads == "" ||
			g.Database != nil && g.Database.Primary == node {
			return g.Name, true
		}
	}
	return "", false
}

// findExposed returns a group that could not fail over without a node, or "".
func findExposed(s api.Status, node string) string {
	for _, g := range s.Groups {
		canTakeOver := func(member string) bool {
			m, _ := findMachine(s, member)
			isAsync := func(d api.DatabaseNode) bool { return d.Node == member && d.Async }
			only := s
			only.Groups = []api.Group{g}
			return member != node && member != g.Holder && m.OutOfService == "" &&
				drain.Health(only, member).What == "" &&
				(g.Database == nil || !slices.ContainsFunc(g.Database.Nodes, isAsync))
		}
		if slices.Contains(g.Members, node) && g.Reads == "" && !g.Unknown() && s.Quorum &&
			!slices.ContainsFunc(g.Members, canTakeOver) {
			return g.Name
		}
	}
	return ""
}

// removeNode stops the leaving node, and takes its vote away. The others lose its entry afterwards,
// because fencing needs that.
func (r *rollout) removeNode(ctx context.Context) error {
	name := r.remove
	if err := r.awaitReady(ctx, areaQuorum); err != nil {
		return err
	}
	if err := checkRemoval(r.cluster); err != nil {
		return err
	}
	via := r.withQuorum()
	var m api.Machine
	if via != nil {
		m, _ = findMachine(*via.status, name)
	}
	if isResponding(m) && m.Role == "member" {
		r.say("%s: taking it out of service", name)
		if err := r.takeOutOfService(ctx, via, m); err != nil {
			return err
		}
		m.OutOfService = removalReason
	}
	if n := r.leaving; n.isConnected() && n.hasState || n.isRunning() {
		r.say("%s: stopping it for good", name)
		if _, err := n.run(ctx, retireScript); err != nil {
			return err
		}
	}
	if m.Voter != nil {
		if err := via.command(ctx, problem.Solevip("cluster", "remove", name, "--yes-i-mean", name)); err != nil {
			return err
		}
	}
	if m.OutOfService != "" { // a later node of this name must not inherit the mark
		return via.command(ctx, problem.Solevip("node", "online", name))
	}
	return nil
}

const removalReason = "being removed"

func (r *rollout) takeOutOfService(ctx context.Context, via *node, m api.Machine) error {
	if m.OutOfService == "" {
		if err := via.command(ctx, problem.Solevip("node", "standby", m.Name, "--reason", removalReason)); err != nil {
			return err
		}
	}
	// With --force there may be no other replica, and the primary then goes on alone.
	return r.await(ctx, longWait, func() error {
		if !via.isRunning() {
			return errors.New("the daemon on " + via.name + " is not responding")
		}
		for _, g := range via.status.Groups {
			isStandby := g.Database != nil && g.Database.Standby == m.Name
			if g.Holder == m.Name || g.Suspect == m.Name || isStandby && findExposed(*via.status, m.Name) == "" {
				return hint.With(fmt.Errorf("%s is out of service, but %s still depends on it", m.Name, g.Name),
					"see solevip status, and run apply again; to keep the node, run "+
						problem.Solevip("node", "online", m.Name))
			}
		}
		return nil
	})
}
