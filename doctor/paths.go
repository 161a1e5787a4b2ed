package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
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
		return []Finding{{Unknown, "adverts", "not tried " + a.Way + ": permission denied", "ask as root"}}
	case a.Err != nil:
		return []Finding{{Problem, "adverts", a.Err.Error(), ""}}
	}
	var out []Finding
	for _, m := range a.Members {
		about := "adverts " + m
		switch {
		case slices.Contains(a.Replied, m):
			out = append(out, Finding{OK, about, "a test packet and its reply passed " + a.Way, ""})
		case a.Unsent != nil:
			out = append(out, Finding{Problem, about, fmt.Sprintf("can't be sent %s: %v", a.Way, a.Unsent), "let IP protocol 112 out of this node, and check its routes"})
		case slices.Contains(a.Running, m):
			out = append(out, Finding{Problem, about, fmt.Sprintf("%s runs, but doesn't reply to test packets %s", m, a.Way), remedy})
		default:
			out = append(out, Finding{Warning, about, fmt.Sprintf("%s doesn't reply to test packets %s", m, a.Way), "start this release of solevip there; if it runs, " + remedy})
		}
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
func (c Callback) Judge() Finding {
	about := "peer " + c.Peer
	switch {
	case c.Err != nil:
		return Finding{Unknown, about, "can't tell whether it reaches this node: " + c.Err.Error(), "run solevip doctor there"}
	case c.Failure == "":
		return Finding{OK, about, "connects to this node, too", ""}
	case c.Refused && !c.Daemon:
		return Finding{Unknown, about, "can't tell whether it reaches this node, because no daemon listens here", "start it, and ask again"}
	}
	return Finding{Problem, about, "can't connect to this node: " + c.Failure, fmt.Sprintf("let TCP port %d in from %s", c.Port, c.Peer)}
}

// Port is the result of connecting to a port that a database needs on another member.
type Port struct {
	Peer, Purpose string
	Address       netip.AddrPort
	Refused       bool
	Err           error
}

// Judge says whether the port is open.
func (p Port) Judge() Finding {
	about, open := "peer "+p.Peer, fmt.Sprintf("let TCP port %d through between the members", p.Address.Port())
	switch {
	case p.Err == nil:
		return Finding{OK, about, fmt.Sprintf("accepts connections for %s at %v", p.Purpose, p.Address), ""}
	case p.Refused:
		return Finding{Warning, about, fmt.Sprintf("refuses connections for %s at %v", p.Purpose, p.Address), "if something listens there, " + open}
	}
	return Finding{Problem, about, fmt.Sprintf("can't be reached for %s: %v", p.Purpose, p.Err), open}
}

// Worst is the highest level among findings; Unknown if there are none.
func Worst(found []Finding) Level {
	for _, level := range []Level{Problem, Warning, Unknown, OK} {
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Level == level }) {
			return level
		}
	}
	return Unknown
}
