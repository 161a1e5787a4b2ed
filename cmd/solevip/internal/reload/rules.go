package reload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// mayHold names the groups that a node may hold; all, when none is named.
func mayHold(conf config.Config, node string) []string {
	out := []string{}
	for _, g := range conf.Groups {
		if node == "" || g.MayHold(node) {
			out = append(out, g.Name)
		}
	}
	return out
}

// Obstacles says what keeps the daemon that works with a run directory from going over to a configuration, other than that it must hand
// groups over first. Where none does, or it is of a release that wrote what this one can't read, nothing is known to.
func Obstacles(file, node string, is InForce, next config.Config) config.Errors {
	if !is.Known {
		return nil
	}
	if is.refuses { // it has no ledger to lose
		is.Conf.Ledger = next.Ledger
	}
	all := obstacles(file, is.Conf, next, node, is.held)
	if moved := unrecordedMoves(file, is.Conf, next, node); len(moved) > 0 && !recordsAddresses(is.RunDir) {
		all = append(all, moved...)
	}
	return all
}

// recordsAddresses reports whether the ledger knows who has which address, whatever the groups are
// called.
func recordsAddresses(runDir string) bool {
	return arbiter.Record{Version: daemon.LedgerVersion(runDir)}.KnowsAddresses()
}

// obstacles say why a node that runs with one configuration can't go over to another, held being the groups that are up on it. Whatever isn't
// here is put into force while they stay up.
func obstacles(file string, is, next config.Config, node string, held []string) (all config.Errors) {
	add := func(key, hint, what string, args ...any) {
		all = append(all, config.Problem{Code: problem.FileCannotReload, File: file, Key: key, What: fmt.Sprintf(what, args...), Hint: hint})
	}
	const here = "restart this daemon instead: that hands over first"
	agreeing := is.Protected() && next.Protected()
	switch {
	case is.Cluster.Name == next.Cluster.Name:
	case agreeing:
		add("cluster.name", "stop the daemons of all nodes, run solevip ledger forget on each, then start them with the new file", "can't change from %s to %s while the cluster runs", is.Cluster.Name, next.Cluster.Name)
	default:
		add("cluster.name", here, "can't change from %s to %s while the daemon runs", is.Cluster.Name, next.Cluster.Name)
	}
	if was, will := ledgerOf(is), ledgerOf(next); was != will && agreeing {
		add("ledger", "move it with solevip ledger export --seal and solevip ledger import, then restart the daemons; see solevip ledger --help", "can't move from %s to %s while the cluster runs: nobody there knows who holds what", was, will)
	}
	was, _ := is.Node(node)
	if will, _ := next.Node(node); was.Watchdog != nil && (will.Watchdog == nil || *will.Watchdog != *was.Watchdog) {
		add("cluster.nodes."+node, here, "its watchdog changes, and the one before may be armed")
	}
	old, coming := groupsOf(is), groupsOf(next)
	for _, name := range held {
		before := old[name]
		after, there := coming[name]
		if there && (before.Protection == config.ProtectVRRP) != (after.Protection == config.ProtectVRRP) {
			add("groups."+name+".protection", here, "changes from %s to %s, and the group is up here", before.Protection, after.Protection)
		}
	}
	return inOrder(all)
}

func groupsOf(c config.Config) map[string]config.Group {
	byName := make(map[string]config.Group, len(c.Groups))
	for _, g := range c.Groups {
		byName[g.Name] = g
	}
	return byName
}

const everywhere = "stop the daemons of all nodes, then start them with the new file"

func inOrder(all config.Errors) config.Errors {
	slices.SortFunc(all, func(a, b config.Problem) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.What, b.What)) })
	return all
}

// unrecordedMoves are the addresses that go to another group while the ledger knows a group by its
// name alone. So it is until every node has this release. A node that may not hold that group, such
// as an arbiter, has it up in no case.
func unrecordedMoves(file string, is, next config.Config, node string) (all config.Errors) {
	old, coming := groupsOf(is), groupsOf(next)
	for _, m := range moves(is, next) {
		if !coming[m.to].MayHold(node) {
			continue
		}
		// A group that the ledger never heard of isn't taken while its virtual routers are heard, so one may be renamed.
		if _, known := old[m.to]; known || !m.sameVRID {
			all = append(all, config.Problem{
				Code: problem.FileCannotReload, Group: m.to,
				File: file, Key: "groups." + m.to, Hint: "upgrade every node first, see solevip doctor; or " + everywhere,
				What: fmt.Sprintf("has %s, which was in group %s: a node with the former file could have it up as well", m.address, m.from),
			})
		}
	}
	return inOrder(all)
}

// orphans are groups that are up on a node and can't stay up with another configuration.
func orphans(file string, is, next config.Config, node string, held []string) (all config.Errors) {
	stay, coming := slices.Sorted(slices.Values(Staying(is, next, node))), groupsOf(next)
	for _, name := range held {
		what := "is not " + node + "'s any more, and is up here"
		if coming[name].MayHold(node) {
			what = "has another group's address, or the other way round, and is up here"
		}
		if _, stays := slices.BinarySearch(stay, name); !stays {
			all = append(all, config.Problem{Code: problem.FileCannotReload, Group: name, File: file, Key: "groups." + name, What: what, Hint: "solevip reload hands it over first"})
		}
	}
	return all
}

// HandedOver are the groups that a reload of the daemon with a run directory hands over first.
func HandedOver(file, node string, is InForce, next config.Config) config.Errors {
	if !is.Known || node == "" {
		return nil
	}
	return orphans(file, is.Conf, next, node, is.held)
}

// Staying names the groups of a node that can stay up while it goes over to another configuration.
// Two groups between which an address moves can't: it must be down, and recorded as the other's,
// before it comes up again.
func Staying(is, next config.Config, node string) []string {
	coming, goes := groupsOf(next), map[string]bool{}
	for _, m := range moves(is, next) {
		if _, remains := coming[m.from]; remains {
			goes[m.from], goes[m.to] = true, true
		}
	}
	return slices.DeleteFunc(mayHold(next, node), func(name string) bool { return goes[name] })
}

// ledgerOf tells two ledgers apart.
func ledgerOf(c config.Config) string {
	if c.Ledger.Etcd != nil {
		return c.Ledger.Backend + " " + c.Ledger.Etcd.Prefix
	}
	return c.Ledger.Backend
}

// place is where an address is in a file.
type place struct {
	group   string
	vrid    uint8
	address string
	link    string // of a link-local one, by one of the nodes
}

// move is an address that another configuration has in another group.
type move struct {
	address  string
	from, to string // groups
	sameVRID bool
}

func moves(is, next config.Config) []move {
	was := map[string]place{}
	for _, p := range protected(is) {
		was[p.address+p.link] = p
	}
	var out []move
	listed := map[move]bool{}
	for _, now := range protected(next) {
		before, there := was[now.address+now.link]
		m := move{now.address, before.group, now.group, before.vrid == now.vrid}
		if there && before.group != now.group && !listed[m] {
			out, listed[m] = append(out, m), true
		}
	}
	return out
}

// protected lists the addresses that must never be up twice, with where they are. A link-local one
// is there once for each node and link.
func protected(c config.Config) (all []place) {
	for _, g := range c.Groups {
		if g.Protection == config.ProtectVRRP {
			continue
		}
		for _, in := range g.Instances {
			for _, a := range in.All() {
				ip := a.Prefix.Addr()
				if !ip.Is6() || !ip.IsLinkLocalUnicast() {
					all = append(all, place{g.Name, in.VRID, ip.String(), ""})
					continue
				}
				for node, link := range in.Links(a) {
					all = append(all, place{g.Name, in.VRID, ip.String(), "%" + node + "/" + link})
				}
			}
		}
	}
	return all
}
