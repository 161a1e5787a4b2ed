package reload

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// Answer is the result of connecting to a node's address.
type Answer int

// The answers, from the worst to the best.
const (
	Silent    Answer = iota // no machine answers
	WrongPeer               // something listens that isn't the node
	Closed                  // a machine answers, and nothing listens
	Greeted                 // the node itself answers; without the built-in Raft, any machine
)

// Prober tries addresses with real packets.
type Prober interface {
	// Try connects to another node at an address.
	Try(node string, at netip.AddrPort) Answer
	// IsLocal reports whether this machine has an address.
	IsLocal(netip.Addr) bool
}

// addressChange holds a node's current and next address, and what answered at each.
type addressChange struct {
	node          string
	from, to      netip.AddrPort
	before, after Answer
}

// TryAddresses tries the node addresses that a file changes. It refuses only a change from an address
// that works to one that doesn't, so a node that has moved already can always be followed.
func TryAddresses(file, node string, is InForce, next config.Config, p Prober) (mistakes, warnings config.Errors) {
	if !is.Known || node == "" {
		return nil, nil
	}
	var changes []*addressChange
	var tries sync.WaitGroup
	for _, will := range next.Cluster.Nodes {
		was, _ := is.Conf.Node(will.Name)
		t := &addressChange{node: will.Name, from: netip.AddrPortFrom(was.Address, is.Conf.Cluster.Port), to: netip.AddrPortFrom(will.Address, next.Cluster.Port)}
		switch {
		case t.from == t.to || !t.from.IsValid() || !t.to.IsValid():
		case t.node != node:
			changes = append(changes, t)
			tries.Go(func() { t.before = p.Try(t.node, t.from) })
			tries.Go(func() { t.after = p.Try(t.node, t.to) })
		case p.IsLocal(was.Address) && !p.IsLocal(will.Address):
			mistakes = append(mistakes, t.problem(file, fmt.Sprintf("%v isn't on this machine", will.Address), "correct it, or add the address to its interface first"))
		}
	}
	tries.Wait()
	for _, t := range changes {
		if p, refuses := t.judge(file); refuses {
			mistakes = append(mistakes, p)
		} else if p.What != "" {
			p.Code = problem.FileDoubtful
			warnings = append(warnings, p)
		}
	}
	if is.Conf.Cluster.Port != next.Cluster.Port && losesAllPeers(changes) {
		mistakes = append(mistakes, config.Problem{
			Code: problem.FileCannotReload, Section: "cluster",
			File: file, Key: "cluster.port", What: fmt.Sprintf("no other node listens at port %d", next.Cluster.Port),
			Hint: "correct it; to change the port, restart the daemon of a node that holds nothing, then reload the others",
		})
	}
	return sortByKey(mistakes), sortByKey(append(warnings, splitBrainWarnings(file, node, is.Conf, next)...))
}

func (t *addressChange) problem(file, what, hint string) config.Problem {
	return config.Problem{Code: problem.FileCannotReload, Section: "cluster", File: file, Key: "cluster.nodes." + t.node + ".address", What: what, Hint: hint}
}

// judge returns the zero problem when the node answers at its new address.
func (t *addressChange) judge(file string) (_ config.Problem, refuses bool) {
	stays := fmt.Sprintf(", and %s still responds at %v", t.node, t.from)
	switch {
	case t.after == Greeted:
		return config.Problem{}, false
	case t.after == WrongPeer && t.before == Greeted:
		return t.problem(file, fmt.Sprintf("a host other than %s responds at %v", t.node, t.to)+stays, "correct the address"), true
	case t.after == Silent && t.before >= Closed:
		return t.problem(file, fmt.Sprintf("nothing responds at %v", t.to)+stays,
			fmt.Sprintf("correct it; or add the address on %s, open the firewalls for it, and reload there first", t.node)), true
	case t.before == Greeted:
		return t.problem(file, fmt.Sprintf("%s doesn't listen at %v yet", t.node, t.to),
			fmt.Sprintf("if that is right, put the configuration on %s and run solevip reload there; else correct it", t.node)), false
	}
	return t.problem(file, fmt.Sprintf("%s responds neither at %v nor at %v", t.node, t.to, t.from),
		fmt.Sprintf("check the address, and that the daemon of %s runs; see solevip doctor", t.node)), false
}

// losesAllPeers reports whether the current file reaches another node and the next file reaches
// none.
func losesAllPeers(changes []*addressChange) (alone bool) {
	for _, t := range changes {
		if t.after == Greeted {
			return false
		}
		alone = alone || t.before == Greeted
	}
	return alone
}

// splitBrainWarnings finds the vrrp groups in which a member's unicast address changes. Members
// with different files discard each other's adverts, so all of them become active.
func splitBrainWarnings(file, node string, is, next config.Config) (all config.Errors) {
	old := groupsOf(is)
	for _, g := range next.Groups {
		if g.Protection == config.ProtectVRRP && g.MayHold(node) && changesSender(old[g.Name], g) {
			all = append(all, config.Problem{
				Code: problem.FileDoubtful, Group: g.Name,
				File: file, Key: "groups." + g.Name, What: "the address of a member's unicast adverts changes, and members with different configurations all become active",
				Hint: "stop the backups' daemons, reload the active member, then start the backups with this configuration",
			})
		}
	}
	return all
}

func changesSender(was, will config.Group) bool {
	for _, before := range was.Instances {
		for _, after := range will.Instances {
			if before.VRID != after.VRID || before.IPv6() != after.IPv6() {
				continue
			}
			if slices.Equal(was.Members, will.Members) && replacesPeer(before, after) {
				return true
			}
			for member := range before.UnicastAddresses {
				if a, stays := after.UnicastAddresses[member]; stays && a != before.UnicastAddresses[member] {
					return true
				}
			}
		}
	}
	return false
}

// replacesPeer reports whether one unicast address is removed and another is added. A list of peers
// doesn't say which member has which address.
func replacesPeer(before, after config.Instance) bool {
	all := func(in config.Instance) []netip.Addr {
		return slices.AppendSeq(slices.Clone(in.UnicastPeers), maps.Values(in.UnicastAddresses))
	}
	exceeds := func(some, others []netip.Addr) bool {
		return slices.ContainsFunc(some, func(a netip.Addr) bool { return !slices.Contains(others, a) })
	}
	was, will := all(before), all(after)
	return exceeds(was, will) && exceeds(will, was)
}
