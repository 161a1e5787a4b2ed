package listening

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/internal/host/portfilter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// endpoint is where the clients of a database's group, or of its readers' group, arrive on the holder.
type endpoint struct {
	group     string
	nodePort  uint16 // 0 for the VIPs
	addresses exposure.Set
	port      uint16
}

// vipsOf makes a link-local VIP optional, because it may only be there for VRRP.
func vipsOf(g config.Group) (required, optional []netip.Addr) {
	for _, a := range g.VIPs() {
		if a.IsLinkLocalUnicast() {
			optional = append(optional, a)
		} else {
			required = append(required, a)
		}
	}
	return required, optional
}

// nodePortTargets makes IPv6 optional: a server that listens only on IPv4 serves a node port, too.
func nodePortTargets(g config.Group) (required, optional []netip.Addr) {
	for _, a := range vip.NodePortTargets(g.NodePort) {
		if a.Is6() {
			optional = append(optional, a)
		} else {
			required = append(required, a)
		}
	}
	return required, optional
}

func nodePortOf(g config.Group, port uint16) endpoint {
	targets, _ := nodePortTargets(g)
	return endpoint{group: g.Name, nodePort: g.NodePort, addresses: exposure.Of(targets...), port: port}
}

// endpointsOf leaves out the VIPs if the port is a proxy's, because clients may use either port there.
func endpointsOf(conf config.Config, database string, port uint16, proxied bool) (all []endpoint) {
	for _, g := range conf.Groups {
		if g.Name != database && g.Reads != database {
			continue
		}
		if vips, _ := vipsOf(g); len(vips) > 0 && !proxied {
			all = append(all, endpoint{group: g.Name, addresses: exposure.Of(vips...), port: port})
		}
		if g.NodePort != 0 {
			all = append(all, nodePortOf(g, port))
		}
	}
	return all
}

func boundOn(port uint16, sockets []portfilter.Listener) exposure.Set {
	return boundBy(slices.DeleteFunc(slices.Clone(sockets), func(l portfilter.Listener) bool {
		return l.Address.Port() != port
	}))
}

// coverage compares a node's server of a database with the endpoints.
type coverage struct {
	node, group string
	port        uint16 // the server's own
	endpoints   []endpoint
}

// unserved has a problem for each endpoint that the server's sockets don't cover.
func (s coverage) unserved(bound exposure.Set) (all []problem.Problem) {
	for _, e := range s.endpoints {
		if e.port != s.port {
			all = append(all, s.unservedNow(e)...)
		} else if missing := e.addresses.Without(bound); len(missing) > 0 {
			all = append(all, s.unservedProblem(e, missing))
		}
	}
	return all
}

// unservedNow judges a port of which only the sockets are known. It ignores a program that is down,
// or listens only on loopback, as a server does before db init.
func (s coverage) unservedNow(e endpoint) []problem.Problem {
	sockets, _ := portfilter.Listeners(e.port) // an error leaves no evidence
	bound := boundBy(sockets)
	if missing := e.addresses.Without(bound); len(missing) > 0 && !bound.IsLoopback() {
		return []problem.Problem{s.unservedProblem(e, missing)}
	}
	return nil
}

// UnservedNodePort checks a group's node port for a command, given the port of the server.
func UnservedNodePort(g config.Group, node string, port uint16) []problem.Problem {
	s := coverage{node: node, group: cmp.Or(g.Reads, g.Name)}
	return s.unservedNow(nodePortOf(g, port))
}

func (s coverage) unservedProblem(e endpoint, missing exposure.Set) problem.Problem {
	p := s.notListening(e.group, missing)
	if p.Device = missing.String(); e.nodePort != 0 {
		p.Code = problem.NodePortUnserved
		p.What = fmt.Sprintf("on %s, node_port %d of %s needs a database server that also listens on %v",
			s.node, e.nodePort, e.group, missing)
	}
	return p
}

func (s coverage) notListening(group string, missing exposure.Set) problem.Problem {
	return problem.Problem{
		Code: problem.DatabaseNotListening, Group: group,
		What:   fmt.Sprintf("the database server of %s on %s doesn't listen on %v", s.group, s.node, missing),
		Remedy: "to add that, with a restart of the server", Command: problem.Solevip("db", "init", s.group),
		RunOn: s.node,
	}
}

// disabledProblems are those of a server in which a setting has turned TCP off.
func (s coverage) disabledProblems(setting string) (all []problem.Problem) {
	for _, e := range s.endpoints {
		if e.port != s.port { // a proxy may use the Unix socket
			continue
		}
		all = append(all, problem.Problem{
			Code: problem.DatabaseNotListening, Group: e.group, Device: e.addresses.String(),
			What: fmt.Sprintf("the database server of %s on %s doesn't listen on TCP, because of its setting %s",
				s.group, s.node, setting),
			Remedy: "change that setting, and restart the server",
		})
	}
	return all
}
