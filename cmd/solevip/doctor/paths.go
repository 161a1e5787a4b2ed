package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Adverts is the result of sending test packets to other members the way that adverts take.
type Adverts struct {
	Way     string   // the interface and the destination, in words
	Members []string // that were asked for a reply
	Replied []string
	Running []string // nodes that are known to run a daemon that would reply
	Unsent  error    // why the kernel refused to send
	Err     error    // why there was no trial
}

// Judge says for each member whether adverts pass.
func (a Adverts) Judge() []Finding {
	const remedy = "let IP protocol 112 through on both nodes and between them; where the network has no multicast, write unicast: true"
	switch {
	case errors.Is(a.Err, fs.ErrPermission):
		return []Finding{unchecked("adverts", "not tried "+a.Way+": permission denied", "run as root")}
	case a.Err != nil:
		return []Finding{fault(Problem, problem.AdvertSocket, "adverts", a.Err.Error(), "")}
	}
	var out []Finding
	for _, m := range a.Members {
		about := "adverts " + m
		switch {
		case slices.Contains(a.Replied, m):
			out = append(out, passed(about, "a test packet and its reply passed "+a.Way))
		case a.Unsent != nil:
			out = append(out, fault(Problem, problem.AdvertsUnsent, about, fmt.Sprintf("can't be sent %s: %v", a.Way, a.Unsent), "let IP protocol 112 out of this node, and check its routes"))
			continue // that says nothing about the member
		case slices.Contains(a.Running, m):
			out = append(out, fault(Problem, problem.AdvertsUnanswered, about, fmt.Sprintf("%s runs, but doesn't reply to test packets %s", m, a.Way), remedy))
		default:
			out = append(out, fault(Warning, problem.AdvertsUnanswered, about, fmt.Sprintf("%s doesn't reply to test packets %s", m, a.Way), "start this release of solevip there; if it runs, "+remedy))
		}
		out[len(out)-1].Node = m
	}
	return out
}

// Callback is the result of asking a peer to connect to this node.
type Callback struct {
	Peer    string
	Port    uint16
	Daemon  bool   // this node's daemon runs
	Failure string // what the peer reported; "": it connected
	Refused bool
	Err     error // why the peer didn't try
}

// Judge says whether the peer reaches this node.
func (c Callback) Judge() Finding { return c.judge().of(c.Peer) }

func (c Callback) judge() Finding {
	about := "peer " + c.Peer
	switch {
	case c.Err != nil:
		return unchecked(about, "can't check whether the peer reaches this node: "+c.Err.Error(), "run solevip doctor there")
	case c.Failure == "":
		return passed(about, "connects to this node, too")
	case c.Refused && !c.Daemon:
		return unchecked(about, "can't check whether the peer reaches this node, because no daemon listens here", "start the daemon, and try again")
	}
	return fault(Problem, problem.PortBlocked, about, c.Peer+" can't connect to this node: "+c.Failure, fmt.Sprintf("let TCP port %d in from %s", c.Port, c.Peer))
}

// Port is the result of connecting to a port that a database needs on another member.
type Port struct {
	Peer, Purpose string
	Address       netip.AddrPort
	Refused       bool
	Err           error
}

// Judge says whether the port is open.
func (p Port) Judge() Finding { return p.judge().of(p.Peer) }

func (p Port) judge() Finding {
	about, open := "peer "+p.Peer, fmt.Sprintf("let TCP port %d through between the members", p.Address.Port())
	switch {
	case p.Err == nil:
		return passed(about, fmt.Sprintf("accepts connections for %s at %v", p.Purpose, p.Address))
	case p.Refused:
		return fault(Warning, problem.PortBlocked, about, fmt.Sprintf("refuses connections for %s at %v", p.Purpose, p.Address), "if something listens there, "+open)
	}
	return fault(Problem, problem.PortBlocked, about, fmt.Sprintf("can't be reached for %s: %v", p.Purpose, p.Err), open)
}
