package reload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/keyrules"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// mayHold lists the groups that a node may hold, or all groups if node is empty.
func mayHold(conf config.Config, node string) []string {
	out := []string{}
	for _, g := range conf.Groups {
		if node == "" || g.MayHold(node) {
			out = append(out, g.Name)
		}
	}
	return out
}

// Obstacles lists why the running daemon can't reload a configuration. It finds none if no daemon
// runs, or if this release can't parse the daemon's file.
func Obstacles(file, node string, is InForce, next config.Config) config.Errors {
	if !is.Known {
		return nil
	}
	if is.refuses { // it has no ledger to lose
		is.Conf.Ledger = next.Ledger
	}
	return keyrules.RestartOnly(file, is.Conf, next, node, is.held)
}

func groupsOf(c config.Config) map[string]config.Group {
	byName := make(map[string]config.Group, len(c.Groups))
	for _, g := range c.Groups {
		byName[g.Name] = g
	}
	return byName
}

func sortByKey(all config.Errors) config.Errors {
	slices.SortFunc(all, func(a, b config.Problem) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.What, b.What)) })
	return all
}

// releasedGroups lists the groups that are up on a node and can't stay up under the next
// configuration.
func releasedGroups(file string, is, next config.Config, node string, held []string) (all config.Errors) {
	stay, coming := slices.Sorted(slices.Values(KeptGroups(is, next, node))), groupsOf(next)
	for _, name := range held {
		what := "no longer has " + node + " as a member, but is still up on this node"
		if coming[name].MayHold(node) {
			what = "exchanges a VIP with another group, and is up on this node"
		}
		if _, stays := slices.BinarySearch(stay, name); !stays {
			all = append(all, config.Problem{Code: problem.FileCannotReload, Group: name, File: file, Key: "groups." + name, What: what, Hint: "solevip reload switches the group over first"})
		}
	}
	return all
}

// HandedOver lists the groups that the running daemon would hand over before it reloads.
func HandedOver(file, node string, is InForce, next config.Config) config.Errors {
	if !is.Known || node == "" {
		return nil
	}
	return releasedGroups(file, is.Conf, next, node, is.held)
}

// KeptGroups lists the groups that may stay up on a node during a reload. If an address moves
// between two groups, neither may: the address must be down, and recorded for its new group, before
// it comes up again.
func KeptGroups(is, next config.Config, node string) []string {
	coming, goes := groupsOf(next), map[string]bool{}
	for _, m := range moves(is, next) {
		if _, remains := coming[m.from]; remains {
			goes[m.from], goes[m.to] = true, true
		}
	}
	return slices.DeleteFunc(mayHold(next, node), func(name string) bool { return goes[name] })
}

// addressOwner is the group that has an address.
type addressOwner struct {
	group   string
	address string
	link    string // node and interface; only for a link-local address
}

// move is an address that the next configuration assigns to another group.
type move struct {
	address  string
	from, to string // groups
}

func moves(is, next config.Config) []move {
	was := map[string]addressOwner{}
	for _, p := range protectedAddresses(is) {
		was[p.address+p.link] = p
	}
	var out []move
	listed := map[move]bool{}
	for _, now := range protectedAddresses(next) {
		before, there := was[now.address+now.link]
		m := move{now.address, before.group, now.group}
		if there && before.group != now.group && !listed[m] {
			out, listed[m] = append(out, m), true
		}
	}
	return out
}

// protectedAddresses lists the addresses that must never be up twice. A link-local address is
// listed once for each node and interface.
func protectedAddresses(c config.Config) (all []addressOwner) {
	for _, g := range c.Groups {
		if g.Protection == config.ProtectVRRP {
			continue
		}
		if g.NodePort != 0 {
			all = append(all, addressOwner{group: g.Name, address: fmt.Sprint("port ", g.NodePort)})
		}
		for _, in := range g.Instances {
			for _, a := range in.All() {
				ip := a.Prefix.Addr()
				if !ip.Is6() || !ip.IsLinkLocalUnicast() {
					all = append(all, addressOwner{g.Name, ip.String(), ""})
					continue
				}
				for node, link := range in.Links(a) {
					all = append(all, addressOwner{g.Name, ip.String(), "%" + node + "/" + link})
				}
			}
		}
	}
	return all
}
