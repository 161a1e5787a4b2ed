package vip

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/subject"
)

// addresses have the scope host, so that the node's own connections never start from them.
func (p NodePort) addresses() []Address {
	if p.Port == 0 {
		return nil
	}
	return convert(subject.OfNodePort(p.Port), func(a netip.Addr) Address {
		return Address{Prefix: netip.PrefixFrom(a, a.BitLen()), Interface: "lo", Scope: unix.RT_SCOPE_HOST, Key: p.Key()}
	})
}

func hasNodePort(g *group) bool { return g.nodePort.Port != 0 }

// HasFirewall reports whether nftables may have other filter chains than solevip's guards.
func HasFirewall() bool { return guard.HasFirewall() }

// nodePortConns returns the connections of the subjects that stand for node ports.
func nodePortConns(subjects []subject.Key) (all []*conns.Group) {
	for _, s := range subjects {
		if subject.IsNodePort(s.Addr) {
			all = append(all, conns.NewGroup([]conns.Address{{Key: s}}))
		}
	}
	return all
}

// isOptional reports whether a group comes up without an address on a node that has IPv6 turned off.
func isOptional(a netip.Addr) bool { return a.Is6() && subject.IsNodePort(a) }

func lacksIPv6(err error) bool { return errors.Is(err, unix.EACCES) || errors.Is(err, unix.EOPNOTSUPP) }

// Taken reports a program that listens on the port, in the calling thread's network namespace.
func (p NodePort) Taken(group string) []problem.Problem {
	other := conns.Listeners(p.Port)
	if len(other) == 0 {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NodePortTaken, Group: group, Remedy: "give that program another port, or change node_port",
		What: fmt.Sprintf("a program listens on %v, but node_port %d of %s takes all connections to that port", netip.AddrPortFrom(other[0], p.Port), p.Port, group),
	}}
}
