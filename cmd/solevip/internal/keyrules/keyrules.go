// Package keyrules answers two questions about each key of the configuration: must it be equal on
// all nodes, and may a reload change it? A key that this file doesn't mention may differ between
// nodes, and takes effect at a reload. testdata/keys.txt lists the answers for all keys. A key
// that only sets the default of another, such as cluster.watchdog, follows that one.
//
// The package only looks at values. It reads no file and asks no daemon.
package keyrules

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// Shared returns the values that must be equal on all nodes, by key. The nodes compare them through
// the ledger, so it must contain no secret. Older releases compare them too: a new key must leave
// the result unchanged while it has its default.
func Shared(c config.Config) map[string]string {
	c = config.WithDefaultTTL(c, config.ShortTTL) // equal files agree while the nodes change their default
	out := map[string]string{
		"cluster.port":   fmt.Sprint(c.Cluster.Port),
		"ledger.backend": c.Ledger.Backend,
		"ledger.ttl":     c.Timing.TTL.String(),
		"ledger.margin":  c.Timing.Margin.String(),
	}
	for _, n := range c.Cluster.Nodes {
		out["cluster.nodes."+n.Name] = fmt.Sprintf("%s %s", n.Role, n.Address)
		if n.Watchdog != nil {
			out["cluster.nodes."+n.Name] += " watchdog " + n.Watchdog.Timeout.String()
		}
	}
	for _, g := range c.Groups {
		key := "groups." + g.Name + "."
		out[key+"protection"] = string(g.Protection)
		out[key+"accept"] = strings.Join(g.Accept, " ")
		out[key+"preempt"] = fmt.Sprintf("%t %s", g.Preempt, delaysText(g))
		for _, m := range g.Members {
			out[key+"priority."+m] = fmt.Sprint(g.Priority[m])
		}
		for i, in := range byVRID(g.Instances) {
			out[fmt.Sprintf("%sinstances.%d", key, i+1)] = instanceText(in)
		}
		if g.Database != nil && len(g.Database.Async) > 0 {
			out[key+"database.async"] = strings.Join(slices.Sorted(slices.Values(g.Database.Async)), " ")
		}
		if g.NodePort != 0 {
			out[key+"node_port"] = fmt.Sprint(g.NodePort)
		}
		if len(g.Services) > 0 {
			out[key+"services"] = servicesDigest(g.Services)
		}
	}
	return out
}

// delaysText has one duration if the members' delays are equal, as in releases up to 0.4.0.
func delaysText(g config.Group) string {
	var delays []string
	for _, m := range slices.Sorted(slices.Values(g.Members)) {
		delays = append(delays, g.PreemptDelays[m].String())
	}
	if len(slices.Compact(slices.Clone(delays))) == 1 {
		return delays[0]
	}
	return strings.Join(delays, " ")
}

// RestartOnly lists the changes from current to next that a reload must refuse. held names the
// groups that are up on the node.
func RestartOnly(file string, current, next config.Config, node string, held []string) (all config.Errors) {
	add := func(key, hint, what string, args ...any) {
		all = append(all, config.Problem{Code: problem.FileCannotReload, File: file, Key: key, What: fmt.Sprintf(what, args...), Hint: hint})
	}
	const restartHint = "restart this daemon instead: a restart switches its groups over first"
	withLedger := current.Protected() && next.Protected()
	switch {
	case current.Cluster.Name == next.Cluster.Name:
	case withLedger:
		add("cluster.name", "stop the daemons of all nodes, run solevip ledger forget on each, then start them with the new configuration", "can't change from %s to %s while the cluster runs", current.Cluster.Name, next.Cluster.Name)
	default:
		add("cluster.name", restartHint, "can't change from %s to %s while the daemon runs", current.Cluster.Name, next.Cluster.Name)
	}
	if was, will := ledgerOf(current), ledgerOf(next); was != will && withLedger {
		add("ledger", "move it with solevip ledger export --seal and solevip ledger import, then restart the daemons; see solevip ledger --help", "can't move from %s to %s while the cluster runs: the new ledger has no record of the current holders", was, will)
	}
	if changesWatchdog(current, next, node) {
		add("cluster.nodes."+node, restartHint, "the node's watchdog can't change in a reload: the current one may be armed")
	}
	old, coming := protections(current), protections(next)
	for _, name := range held {
		before := old[name]
		after, there := coming[name]
		if there && (before == config.ProtectVRRP) != (after == config.ProtectVRRP) {
			add("groups."+name+".protection", restartHint, "changes from %s to %s, and the group is up on this node", before, after)
		}
	}
	for _, m := range config.MovedServices(current, next) {
		add(m.Key, "remove it from "+m.From+" on every node, and switch that group over so that it stops; add it here in a second reload",
			"%s comes from group %s, and a node with the previous configuration could run it as well", m.Name, m.From)
	}
	slices.SortFunc(all, func(a, b config.Problem) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

// changesWatchdog reports whether a node's watchdog is removed or changed. A timeout that follows the
// default ttl may change, because a reload never lengthens the running one.
func changesWatchdog(current, next config.Config, node string) bool {
	was, _ := current.Node(node)
	will, _ := next.Node(node)
	if was.Watchdog == nil || will.Watchdog == nil {
		return was.Watchdog != nil
	}
	follows := slices.Contains(current.Omitted.Watchdogs, node) || slices.Contains(next.Omitted.Watchdogs, node)
	return was.Watchdog.Device != will.Watchdog.Device || was.Watchdog.Timeout != will.Watchdog.Timeout && !follows
}

func protections(c config.Config) map[string]config.Protection {
	byGroup := make(map[string]config.Protection, len(c.Groups))
	for _, g := range c.Groups {
		byGroup[g.Name] = g.Protection
	}
	return byGroup
}

// ledgerOf returns a name that differs between ledgers.
func ledgerOf(c config.Config) string {
	if c.Ledger.Etcd != nil {
		return c.Ledger.Backend + " " + c.Ledger.Etcd.Prefix
	}
	return c.Ledger.Backend
}

// servicesDigest covers what the items are, and their order. It leaves out the timings, which may
// come from each node's own agents, and the options: even a digest would let a password be guessed.
func servicesDigest(list []config.Service) string {
	h := sha256.New()
	for _, s := range list {
		m, a := cmp.Or(s.Mount, &config.Mount{}), cmp.Or(s.Agent, &config.ResourceAgent{})
		fmt.Fprintf(h, "%q\n", []string{s.Marker, s.Unit, m.Device, m.Path, a.Provider, a.Name, a.ID})
	}
	return fmt.Sprintf("#%x", h.Sum(nil)[:6]) // The status shows no value that begins with #.
}

func byVRID(in []config.Instance) []config.Instance {
	return slices.SortedStableFunc(slices.Values(in), func(a, b config.Instance) int { return cmp.Compare(a.VRID, b.VRID) })
}

// instanceText describes a virtual router in one line. It sorts the addresses, because their order
// doesn't matter.
func instanceText(in config.Instance) string {
	cast := "multicast"
	if in.Unicast {
		cast = "unicast"
	}
	down := ""
	if in.DownTimerAdverts != 3 {
		down = fmt.Sprintf(" down after %d", in.DownTimerAdverts)
	}
	text := fmt.Sprintf("vrid %d v%d %v%s %s %s", in.VRID, in.Version, in.AdvertInterval, down, cast, addressesText(in.Addresses))
	if in.VirtualMAC.Enabled {
		text += " virtual-mac"
	}
	if len(in.Excluded) > 0 {
		text += " excluded " + addressesText(in.Excluded)
	}
	if !in.AcceptMode {
		text += " accept-mode off"
	}
	return text + routesText(in)
}

// routesText describes the routes and rules without their interfaces, which may differ between
// nodes.
func routesText(in config.Instance) string {
	text := ""
	for _, r := range in.Routes {
		text += fmt.Sprintf(" route %s %v", r.Type, r.To)
		if r.Via.IsValid() {
			text += fmt.Sprintf(" via %v", r.Via)
		}
		text += fmt.Sprintf(" table %d metric %d", r.Table, r.Metric)
	}
	for _, r := range in.Rules {
		text += fmt.Sprintf(" rule %d table %d", r.Priority, r.Table)
	}
	return text
}

func addressesText(addresses []config.Address) string {
	var text []string
	for _, a := range addresses {
		text = append(text, a.Prefix.String())
	}
	slices.Sort(text)
	return strings.Join(text, ",")
}
