package examine

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/doctor"
)

const (
	statusPause = 200 * time.Millisecond
	// longestDoubt bounds the wait for a beat, where the ttl is very long.
	longestDoubt = 30 * time.Second
)

// settled returns a status that is at least as young as the trials. A node that has just failed still
// counts as beating, and a firewall would get the blame. So where a node answered on no path, it
// waits until the ledger shows a later beat, or calls the node silent.
func (e *exam) settled(ctx context.Context, t *trials) api.Status {
	s := e.status
	if !e.machine.Daemon {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, min(2*e.Conf.Timing.TTL, longestDoubt)+lookTime)
	defer cancel()
	for {
		next, err := api.NewClient(e.Flags.RunDir).Status(ctx)
		if err != nil {
			return s
		}
		s = next
		inDoubt := func(n api.Machine) bool {
			contact := e.contact(t, n.Name)
			return contact != doctor.NotTried && contact != doctor.DaemonAnswers && doctor.Beats(s, n.Name) && n.BeatAgeMS > time.Since(t.ended).Milliseconds()
		}
		if !slices.ContainsFunc(s.Nodes, inDoubt) {
			return s
		}
		select {
		case <-time.After(statusPause):
		case <-ctx.Done():
			return s
		}
	}
}

// contact is how far the trials got at a node.
func (e *exam) contact(t *trials, node string) doctor.Contact {
	best := t.knocks[node]
	for _, p := range t.peers {
		if p.node && p.Name == node {
			best = max(best, greeted(p.Peer))
		}
	}
	for _, p := range t.ports {
		if p.Peer == node {
			best = max(best, connected(p.Err))
		}
	}
	for _, p := range t.adverts {
		switch {
		case slices.Contains(p.trial.Replied, e.EchoName(node)):
			return doctor.DaemonAnswers
		case p.sent() && slices.Contains(p.members, node):
			best = max(best, doctor.NoAnswer)
		}
	}
	return best
}

func greeted(p doctor.Peer) doctor.Contact {
	switch {
	case p.Connected && timedOut(p.Err):
		return doctor.PortAccepts
	case p.Connected || p.Err == nil:
		return doctor.DaemonAnswers
	}
	return connected(p.Err)
}

// connected is what an attempt to connect to a port of the daemon shows.
func connected(err error) doctor.Contact {
	switch {
	case err == nil:
		return doctor.PortAccepts
	case errors.Is(err, syscall.ECONNREFUSED):
		return doctor.NobodyListens
	}
	return doctor.NoAnswer
}

// knock tells a stopped daemon from a machine that is off, where the ledger is kept elsewhere and no
// daemon listens for the others. A machine that is up refuses the connection.
func (e *exam) knock(ctx context.Context, t *trials) map[string]doctor.Contact {
	var nodes []string
	for _, n := range e.Conf.Cluster.Nodes {
		if !e.keepsLedger() && n.Name != e.Node && n.Address.IsValid() && doctor.Absent(t.status, n.Name) && e.contact(t, n.Name) <= doctor.NoAnswer {
			nodes = append(nodes, n.Name)
		}
	}
	out := map[string]doctor.Contact{}
	for i, contact := range atOnce(nodes, func(node string) doctor.Contact {
		n, _ := e.Conf.Node(node)
		ctx, cancel := context.WithTimeout(ctx, replyTime)
		defer cancel()
		return min(connected(connect(ctx, netip.AddrPortFrom(n.Address, e.Conf.Cluster.Port).String())), doctor.MachineAnswers)
	}) {
		out[nodes[i]] = contact
	}
	return out
}

// standings put together, for each other node, the ledger, its paths and its fence devices.
func (e *exam) standings(t *trials, paths []doctor.Finding, fences []doctor.Fence) (out []doctor.Standing) {
	for _, name := range e.otherNodes() {
		o := doctor.Other{Name: name, Contact: e.contact(t, name), Refuses: t.refusing(name)}
		o.Paths = slices.DeleteFunc(slices.Clone(paths), func(f doctor.Finding) bool { return f.Node != name })
		if i := slices.IndexFunc(fences, func(f doctor.Fence) bool { return f.Node == name }); i >= 0 {
			o.Fence = fences[i]
		}
		out = append(out, o.Judge(e.status))
	}
	return out
}

// otherNodes are those of the file and of the daemon. A file with a mistake has none.
func (e *exam) otherNodes() (names []string) {
	for _, n := range e.Conf.Cluster.Nodes {
		names = append(names, n.Name)
	}
	for _, n := range e.status.Nodes {
		if !slices.Contains(names, n.Name) {
			names = append(names, n.Name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == e.Node })
}

// refusing is an address of a node at which nobody listens, or "".
func (t *trials) refusing(node string) string {
	for _, p := range t.peers {
		if p.node && p.Name == node && p.Refused {
			return p.Address
		}
	}
	for _, p := range t.ports {
		if p.Peer == node && p.Refused {
			return p.Address.String()
		}
	}
	return ""
}
