package examine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// clusterExam examines the paths to the other nodes, and what the daemon knows of them. trials.go
// sends the packets, and this file turns the results into findings.
type clusterExam struct {
	conf    config.Config
	node    string
	paths   app.Paths
	sockets *network.Sockets // only for their options; none is opened
	wants   doctor.Node
	machine doctor.Machine
	status  api.Status // the daemon's, if machine.Daemon
	servers []databaseServer
}

// judgeCluster turns the daemon's status and the trials into findings. Without a daemon, fences has
// the devices' own answers, or setupErr says why they could not be built.
func (e *clusterExam) judgeCluster(ctx context.Context, t *trials, fences []doctor.Fence, setupErr error) (found []doctor.Finding) {
	if e.status = t.status; e.machine.Daemon {
		fences = knownFences(e.status)
	}
	paths, others := e.judgeNetwork(ctx, t, fences)
	if e.machine.Daemon {
		reported := t.duplicateProblems()
		for _, w := range e.conf.Warnings {
			reported = append(reported, w.String(), w.Problem().String()) // the texts of older and newer daemons
		}
		found = doctor.Cluster(e.status, app.Version(), reported, others)
	}
	found = slices.Concat(found, e.checkLedger(), e.checkCertificates(), paths)
	if setupErr != nil {
		found = append(found, doctor.Of(doctor.Problem, "fence", problem.Of(setupErr, problem.FileMistake)))
	}
	return found
}

func (e *clusterExam) checkCertificates() []doctor.Finding {
	if e.machine.Daemon {
		return doctor.Certificates(e.status.Certificates)
	}
	return doctor.Certificates(certs.Configured(e.conf, e.node))
}

// checkLedger finds a file whose ledger the next daemon would refuse.
func (e *clusterExam) checkLedger() (found []doctor.Finding) {
	if e.status.OtherLedger { // the daemon has said it
		return nil
	}
	for _, p := range OtherLedger(e.paths.Config, e.paths.StateDir, e.conf) {
		found = append(found, doctor.Finding{Level: doctor.Problem, Code: p.Code, About: "ledger", What: p.What, Remedy: p.Hint})
	}
	return found
}

// judgeNetwork returns the findings of the trials, and the summary for each other node.
func (e *clusterExam) judgeNetwork(ctx context.Context, t *trials, fences []doctor.Fence) (found []doctor.Finding, others []doctor.NodeState) {
	peers, ports, adverts := e.judgePaths(t)
	paths := slices.Concat(peers, ports, adverts)
	others = e.judgeOtherNodes(t, paths, fences)
	found = slices.DeleteFunc(slices.Clone(paths), func(f doctor.Finding) bool { return f.Node != "" })
	for _, o := range others {
		found = append(found, o.Findings...)
	}
	// The paths to a node that the ledger knows to be away prove nothing of a firewall.
	excused := func(o doctor.NodeState) bool { return o.Excused }
	tried := doctor.Tried{Port: doctor.Worst(without(peers, others, excused)), Unicast: slices.ContainsFunc(t.adverts, (*advertPath).unicast)}
	if len(t.adverts) > 0 {
		tried.Adverts = doctor.Worst(without(adverts, others, excused))
	}
	firewall := e.checkFirewall(ctx, tried)
	gone := func(o doctor.NodeState) bool { return o.Gone }
	between := slices.Concat(ports, adverts) // paths between nodes; not those to etcd or arbiters
	if usesRaft(e.conf) {
		between = paths
	}
	switch worst, rest := doctor.Worst(firewall), doctor.Worst(without(between, others, gone)); {
	case worst == doctor.Problem || worst == doctor.Warning: // it names a rule
	case slices.ContainsFunc(others, gone) && (worst == doctor.OK || rest == doctor.OK || rest == doctor.Unknown):
		firewall = nil // not all was tried, and the node's own line says why
	case worst == doctor.OK && doctor.Worst(slices.Concat(firewall, peers, ports)) != doctor.OK:
		firewall = nil // it may be what keeps this node from etcd, an arbiter or a database
	}
	if e.machine.Daemon {
		return slices.Concat(found, firewall, e.checkHeldAddresses(ctx)), others
	}
	return slices.Concat(found, firewall, e.checkNeighbours(ctx, t.adverts)), others
}

// without leaves out the findings about some nodes.
func without(found []doctor.Finding, others []doctor.NodeState, is func(doctor.NodeState) bool) []doctor.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f doctor.Finding) bool {
		return slices.ContainsFunc(others, func(o doctor.NodeState) bool { return o.Node == f.Node && is(o) })
	})
}

// judgePaths has a finding for each trial. Its Node is set if it says something about that node.
func (e *clusterExam) judgePaths(t *trials) (peers, ports, adverts []doctor.Finding) {
	if t.setupErr != nil {
		peers = append(peers, doctor.Of(doctor.Problem, "peers", problem.Of(t.setupErr, problem.FileMistake)))
	}
	for _, p := range t.peers {
		p.Runs = p.node && doctor.IsRenewing(e.status, p.Name)
		p.Unproved = e.conf.Ledger.Etcd != nil && !e.status.Quorum
		f := p.Judge()
		if !p.node {
			f.Node = ""
		}
		if peers = append(peers, f); p.back != nil {
			peers = append(peers, p.back.Judge())
		}
	}
	for _, p := range t.ports {
		ports = append(ports, p.Judge())
	}
	ports = append(ports, e.judgeSuccessors(t)...)
	for _, p := range t.adverts {
		adverts = append(adverts, e.judgeAdverts(p)...)
	}
	return peers, ports, adverts
}

func (e *clusterExam) checkFirewall(ctx context.Context, tried doctor.Tried) []doctor.Finding {
	if tried.Adverts == "" && e.wants.Port == 0 && len(e.wants.NodePorts)+len(e.wants.Databases) == 0 {
		return nil
	}
	m := e.machine
	m.Tried = tried
	rules, err := commandOutput(ctx, "nft", "list", "ruleset")
	found := m.Firewall(rules, e.wants)
	needsRules := tried.Unicast || len(e.wants.NodePorts)+len(e.wants.Databases) > 0
	if err != nil && (doctor.Worst(found) != doctor.OK || needsRules) {
		return []doctor.Finding{{Level: doctor.Unknown, Code: problem.NotChecked, About: "firewall", What: "can't read the firewall rules: " + err.Error(), Remedy: "run as root, with nft installed"}}
	}
	return found
}

func (e *clusterExam) judgeAdverts(p *advertPath) []doctor.Finding {
	a := doctor.Adverts{Way: "on " + p.options.Interface + " by multicast", Members: p.members, Unsent: p.trial.Unsent, Err: p.err}
	if p.unicast() {
		a.Way = "on " + p.options.Interface + " by unicast"
	}
	if p.options.IPv6 {
		a.Way += " over IPv6"
	}
	for _, m := range p.members {
		if slices.Contains(p.trial.Replied, e.sockets.EchoName(m)) {
			a.Replied = append(a.Replied, m)
		}
		if doctor.IsRenewing(e.status, m) {
			a.Running = append(a.Running, m)
		}
	}
	return a.Judge()
}

// judgeOtherNodes combines, for each other node, its state in the ledger, its paths and its fence
// devices.
func (e *clusterExam) judgeOtherNodes(t *trials, paths []doctor.Finding, fences []doctor.Fence) (out []doctor.NodeState) {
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

// otherNodes lists the other nodes of the file and of the daemon. An invalid file has none.
func (e *clusterExam) otherNodes() (names []string) {
	for _, n := range e.conf.Cluster.Nodes {
		names = append(names, n.Name)
	}
	for _, n := range e.status.Nodes {
		if !slices.Contains(names, n.Name) {
			names = append(names, n.Name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == e.node })
}

// checkNeighbours finds other clusters' routers with our VRIDs, and other hosts with our addresses.
// It is for a node without a daemon, which would report them itself.
func (e *clusterExam) checkNeighbours(ctx context.Context, paths []*advertPath) (out []doctor.Finding) {
	var active []string
	for _, p := range paths {
		groups, conflicts := p.otherRouters()
		active, out = append(active, groups...), append(out, conflicts...)
	}
	var free []vip.Address
	for _, g := range ownGroups(e.conf, e.node) {
		if !slices.Contains(active, g.Name) {
			free = append(free, network.BoundAddresses(g, e.node)...)
		}
	}
	if len(free) == 0 {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, listenTime/2)
	defer cancel()
	found, err := vip.WhoHas(ctx, free)
	if err != nil {
		out = append(out, doctor.Finding{Level: doctor.Unknown, Code: problem.NotChecked, About: "addresses", What: "can't check whether other hosts have the VIPs: " + firstLineOf(err)})
	}
	for _, a := range free {
		if s, taken := found[a.Key]; taken {
			out = append(out, takenAddress(a.IP(), s.MAC, s.Interface))
		}
	}
	return out
}

func takenAddress(a netip.Addr, mac, link string) doctor.Finding {
	return doctor.Finding{
		Level: doctor.Problem, Code: problem.AddressContested, About: "address " + a.String(),
		What:   fmt.Sprintf("another host has this VIP (MAC address %s, on %s), and no VRRP advert for it was heard within %v", mac, link, listenTime),
		Remedy: "remove the address from that host, unless the host is a member of the group",
	}
}

func firstLineOf(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// checkHeldAddresses asks for the addresses that other nodes hold, as a client on the link would.
func (e *clusterExam) checkHeldAddresses(ctx context.Context) (out []doctor.Finding) {
	held, holders := e.heldNearby()
	if len(held) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	found, err := vip.WhoHas(ctx, held)
	if err != nil {
		return []doctor.Finding{{Level: doctor.Unknown, Code: problem.NotChecked, About: "addresses", What: "can't check whether the VIPs respond: " + firstLineOf(err)}}
	}
	for _, a := range held {
		if _, answers := found[a.Key]; !answers {
			out = append(out, doctor.Finding{
				Level: doctor.Problem, Code: problem.AddressUnanswered, About: "address " + a.IP().String(), What: fmt.Sprintf("%s holds this VIP, but no ARP or NDP reply for it arrives on %s", holders[a.Key], a.Interface),
				Remedy: "check the VLAN of both nodes, and ARP inspection or port security at the switch",
			})
		}
	}
	if len(out) == 0 {
		out = append(out, doctor.Finding{Level: doctor.OK, About: "addresses", What: "the VIPs that other nodes hold on this node's networks respond"})
	}
	return out
}

// heldNearby lists the addresses that other nodes hold on an Ethernet link of this one, and their
// holders by key. Members that use nothing but unicast need not share a link.
func (e *clusterExam) heldNearby() (held []vip.Address, holders map[string]string) {
	holders = map[string]string{}
	links, _ := net.Interfaces()
	links = slices.DeleteFunc(links, func(l net.Interface) bool { return len(l.HardwareAddr) != 6 || l.Flags&net.FlagRunning == 0 })
	for _, s := range e.status.Groups {
		g, _ := e.conf.Group(s.Name)
		multicast := slices.ContainsFunc(g.Instances, func(in config.Instance) bool { return !in.Unicast })
		if !s.Held || s.Up || len(s.Rivals) > 0 || !multicast || !sameAddresses(s, g) {
			continue
		}
		for _, a := range network.BoundAddresses(g, e.node) {
			if slices.ContainsFunc(links, func(l net.Interface) bool { return l.Name == a.Interface }) {
				held, holders[a.Key] = append(held, a), s.Holder
			}
		}
	}
	return held, holders
}
