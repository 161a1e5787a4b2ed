package apply

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// checkIdentity refuses a machine that is another node, or in another cluster.
func checkIdentity(c *cluster, n *node) error {
	const remedy = "correct the node's name, or your ssh configuration"
	belongsTo := presentConfig(n).Cluster.Name
	if n.isRunning() {
		belongsTo = n.status.Cluster
	}
	switch name := c.dir.Config.Cluster.Name; {
	case n.isRunning() && n.status.Node != n.name:
		return hint.With(fmt.Errorf("ssh %s leads to the node %s", n.name, n.status.Node), remedy)
	case belongsTo != "" && belongsTo != name && (n.isRunning() || n.hasState):
		return hint.With(fmt.Errorf("%s belongs to the cluster %s, and not to %s", n.name, belongsTo, name), remedy)
	}
	return nil
}

// checkStart refuses to start a daemon that would fail, or run twice.
func checkStart(c *cluster, n *node) error {
	version := cmp.Or(n.offer.version, n.installed)
	for _, s := range c.statuses() {
		if n.offer.version == "" && version != "" && version != s.Version && !n.hasState {
			return hint.With(fmt.Errorf("%s has solevip %s, but %s runs %s", n.name, version, s.Node, s.Version),
				"name the package for all nodes with --package")
		}
	}
	renews := slices.ContainsFunc(c.statuses(), func(s api.Status) bool {
		m, _ := findMachine(s, n.name)
		return s.Quorum && isResponding(m)
	})
	switch {
	case version == "":
		return hint.With(fmt.Errorf("solevip is not installed on %s", n.name), "name the .deb or .rpm with --package")
	case slices.Contains(n.units, "active"):
		return hint.With(fmt.Errorf("the daemon on %s is running, but not responding", n.name),
			"see solevip doctor there")
	case renews && !n.hasState:
		return hint.With(fmt.Errorf("another machine is still running as %s", n.name),
			"power the old machine off for good first")
	}
	return nil
}

// findDoubt returns a reason not to start a daemon that the operator may know better.
func findDoubt(c *cluster, n *node) error {
	self, _ := c.dir.Config.Node(n.name)
	var names []string
	for _, other := range c.nodes {
		names = append(names, other.name)
	}
	switch {
	case n.hasState && !slices.Contains(n.units, "activating") && !slices.Contains(n.units, "failed"):
		return hint.With(fmt.Errorf("the daemon on %s was stopped", n.name), "start it there, or add --force")
	case n.runsKeepalived && !n.arbiter:
		return hint.With(fmt.Errorf("keepalived is running on %s, and both could hold a VIP", n.name),
			"follow the steps in docs/keepalived.md; if keepalived has other VIPs, add --force")
	case !n.hasState && !slices.Equal(app.NodesOfHost(n.hostname, names), []string{n.name}):
		return hint.With(fmt.Errorf("the host name of %s is %s, which does not fit that name", n.name, n.hostname),
			"name the nodes as hostname prints it; if the unit sets SOLEVIP_NODE, add --force")
	case self.Address.IsValid() && len(n.addresses) > 0 && !slices.Contains(n.addresses, self.Address.WithZone("")):
		return hint.With(fmt.Errorf("%s doesn't have the address %v", n.name, self.Address),
			"correct cluster.nodes in "+c.dir.Source+"; if the address is translated, add --force")
	}
	return nil
}

func refuseEdits(dir clusterdir.Dir, n *node, edited []string) error {
	text := fmt.Sprintf("%s has files in %s that differ from those in %s, and that apply did not put there: %s",
		n.name, perm.ConfigDir, dir.Path, strings.Join(edited, ", "))
	if slices.Contains(edited, clusterdir.ConfigName) {
		text += "\n" + strings.TrimSpace(difference(n, n.name+":"+app.DefaultConfig, dir.Source))
	}
	return hint.With(errors.New(text), "nothing was changed. Copy what you want to keep into "+dir.Path+
		". If the files still differ then, add --move-edits-aside, which keeps the node's under other names")
}

// checkDevicesStay refuses to drop a fence device together with the protection that needs it. Without a
// database, the ledger keeps that protection until the group's next move.
func checkDevicesStay(before, after config.Config) error {
	for _, old := range before.Groups {
		g, stays := after.Group(old.Name)
		if !stays || g.Database != nil || old.Protection != config.ProtectFence || g.Protection != config.ProtectLease {
			continue
		}
		for _, member := range g.Members {
			had, _ := before.FencingOf(member)
			if has, _ := after.FencingOf(member); len(had.Levels) > 0 && len(has.Levels) == 0 {
				return hint.With(fmt.Errorf("%s needs the fence devices of %s until it has moved", g.Name, member),
					"apply the new protection alone, run "+problem.Solevip("switchover", g.Name)+
						" on a node, and then remove the devices")
			}
		}
	}
	return nil
}

// findSplit returns a group of protection vrrp whose routers would not hear each other while only some
// have the new configuration, or "".
func findSplit(before, after config.Config) string {
	type vrrpAddress struct {
		group string
		in    config.Instance
	}
	byVIP := func(conf config.Config) map[netip.Addr]vrrpAddress {
		all := map[netip.Addr]vrrpAddress{}
		for _, g := range conf.Groups {
			for _, in := range g.Instances {
				for _, a := range in.All() {
					if g.Protection == config.ProtectVRRP {
						all[a.Prefix.Addr()] = vrrpAddress{g.Name, in}
					}
				}
			}
		}
		return all
	}
	next := byVIP(after)
	for vip, old := range byVIP(before) {
		if now, stays := next[vip]; stays && !hearEachOther(old.in, now.in) {
			return now.group
		}
	}
	return ""
}

func hearEachOther(a, b config.Instance) bool {
	for member, address := range a.UnicastAddresses {
		if other, stays := b.UnicastAddresses[member]; stays && other != address {
			return false
		}
	}
	return a.VRID == b.VRID && a.Version == b.Version && a.Unicast == b.Unicast && a.MulticastGroup == b.MulticastGroup
}
