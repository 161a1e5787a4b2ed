package sim

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/vipprobe"
	"github.com/solevip/solevip/internal/problem"
)

// Troubles on the clients' way to a database: a server that doesn't listen on the VIP, and a firewall.
// The daemons probe the VIP only in these stories.

// endpointWatch is what a daemon has found out about the way to its database.
type endpointWatch struct {
	prober *vipprobe.Prober
	found  atomic.Pointer[[]api.Problem]
}

func (e *endpointWatch) endpointProblems() []api.Problem {
	if found := e.found.Load(); found != nil {
		return *found
	}
	return nil
}

// answered is a node's [vipprobe.Memory].
type answered map[netip.AddrPort]bool

func (a answered) Remember(t vipprobe.Target)           { a[t.At] = true }
func (a answered) Remembers(t vipprobe.Target) bool     { return a[t.At] }
func (a answered) ForgetCommand(vipprobe.Target) string { return "rm answered" }

// endpoint is the VIP of the world's first database.
type endpoint struct {
	w      *World
	group  vipprobe.Group
	deaf   map[*Node]bool // its server doesn't listen there
	shut   map[*Node]bool // a firewall drops its probes
	memory map[*Node]answered
}

// probed begins the probes, with some nodes shut out from the start.
func (w *World) probed(shut ...*Node) *endpoint {
	name := w.data[0].group
	e := &endpoint{w: w, deaf: map[*Node]bool{}, shut: map[*Node]bool{}, memory: map[*Node]answered{}}
	vip := netip.MustParseAddrPort("10.0.1.1:3306")
	e.group = vipprobe.Group{Name: name, Database: name, VIPs: []netip.AddrPort{vip}}
	for _, n := range w.members() {
		server := dbstate.Peer{Node: n.name, Address: netip.AddrPortFrom(n.address, port)}
		e.group.Servers = append(e.group.Servers, server)
		e.memory[n], e.shut[n] = answered{}, slices.Contains(shut, n)
	}
	e.tick()
	w.runTo(w.now + 2*vipprobe.Every)
	return e
}

func (e *endpoint) tick() {
	for _, n := range e.w.members() {
		n.operate(func(ctx context.Context, p *Process) error {
			s, err := p.Status(ctx)
			p.tell("status", func() { e.probe(p, s) })
			return err
		})
	}
	e.w.after(time.Second, e.tick)
}

// probe also has the invariant that only a firewall makes a probe's failure known. The holder reports
// any other fault itself, and a move is none.
func (e *endpoint) probe(p *Process, s api.Status) {
	w, n := e.w, p.n
	if p.prober == nil {
		p.prober = vipprobe.New([]vipprobe.Group{e.group}, e.memory[n])
	}
	reported := len(p.prober.Problems())
	for _, t := range p.prober.Due(w.now, s) {
		var result dbstate.Greeting
		if holder := w.servingNode(t.Group); holder == nil || e.deaf[holder] || e.shut[n] {
			result.Failure = "timed out"
		}
		p.prober.Record(w.now, t, result)
	}
	found := p.prober.Problems()
	if len(found) > reported && !e.shut[n] && !e.deaf[w.servingNode(e.group.Name)] {
		w.fail("verdict", "%s raises a false alarm: %v", n.name, found)
	}
	if e.deaf[n] {
		found = append(found, api.Problem{
			Code: problem.DatabaseNotListening, Group: e.group.Name, Node: n.name, Device: "10.0.1.1",
			What: n.name + " doesn't listen on the VIP", Remedy: "run db init",
		})
	}
	p.found.Store(&found)
}

// settlesAt lets a trouble last, in which nothing may move or restart. Then every node must give one
// verdict, and the probes must be reported only if they are its cause.
func (e *endpoint) settlesAt(primary *Server, state api.State, cause problem.Code) {
	w, group, shots := e.w, e.group.Name, e.w.audit.Shots
	if w.undisturbed(primary, 40*time.Second); w.audit.Shots != shots {
		w.fail("G3", "a trouble at the VIP has cut a node's power")
	}
	for _, s := range w.statuses() {
		if v := verdictOn(group, s); v.State != state || v.Cause.Code != cause {
			w.fail("verdict", "%s says %q, not %s%s", s.Node, v.Text(group, "is"), state, cause.Tag())
		}
		if reports(s, primary.n.name, group, problem.DatabaseUnanswered) != (cause == problem.DatabaseUnanswered) {
			w.fail("verdict", "the problems of %s don't match its verdict: %v", s.Node, s.Problems)
		}
	}
}

// readyPair starts a world without faults, and waits until its database has a standby.
func (w *World) readyPair() (primary, standby *Server, ok bool) {
	d := w.data[0]
	if w.startCalm(); !w.awaits("there is a standby", func() bool { return d.record.Data.Standby != "" }) {
		return nil, nil, false
	}
	w.runTo(w.now + 15*time.Second)
	return d.named(d.record.Data.Primary), d.named(d.record.Data.Standby), w.Found == ""
}

func withEndpoint(play func(e *endpoint, primary, standby *Server)) func(*World) {
	return func(w *World) {
		if primary, standby, ok := w.readyPair(); ok {
			play(w.probed(), primary, standby)
		}
	}
}

var (
	holderIsDeaf = withEndpoint(func(e *endpoint, primary, _ *Server) {
		e.deaf[primary.n] = true
		e.settlesAt(primary, api.StateDown, problem.DatabaseNotListening)
		clear(e.deaf)
		e.settlesAt(primary, api.StateReady, "")
	})
	standbyIsDeaf = withEndpoint(func(e *endpoint, primary, standby *Server) {
		e.deaf[standby.n] = true
		e.settlesAt(primary, api.StateNoFailover, problem.DatabaseNotListening)
		e.w.switchover(primary.n, standby.n, e.group.Name)
		e.w.undisturbed(primary, 20*time.Second)
	})
	deafStandbyIsReplaced = withEndpoint(func(e *endpoint, primary, standby *Server) {
		e.deaf[standby.n] = true
		e.w.runTo(e.w.now + 25*time.Second)
		e.settlesAt(primary, api.StateReady, "")
	})
	firewallCloses = withEndpoint(func(e *endpoint, primary, standby *Server) {
		e.shut[standby.n] = true
		e.settlesAt(primary, api.StateUnknown, problem.DatabaseUnanswered)
		clear(e.shut)
		e.w.runTo(e.w.now + 2*vipprobe.Every)
		e.settlesAt(primary, api.StateReady, "")
	})
	thirdIsShutOut = withEndpoint(func(e *endpoint, primary, standby *Server) {
		for _, n := range e.w.members() {
			e.shut[n] = n != standby.n
		}
		e.settlesAt(primary, api.StateReady, "")
	})
	probedMoves = withEndpoint(func(e *endpoint, primary, standby *Server) {
		e.w.switchover(primary.n, standby.n, e.group.Name)
		e.w.runTo(e.w.now + time.Minute)
		e.settlesAt(standby, api.StateReady, "")
		if !e.w.survivesCrash(e.group.Name) {
			e.w.fail("verdict", "nobody took over")
		}
	})
)

func firewallAdmitsOnlyClients(w *World) {
	if primary, _, ok := w.readyPair(); ok {
		w.probed(w.members()...).settlesAt(primary, api.StateReady, "")
	}
}

var (
	probedPair = under(fenced, withDatabases, observed, two)
	probedTrio = under(fenced, withDatabases, observed, two, three)
)

var endpointStories = []story{
	{"the holder doesn't listen on the VIP", probedPair, holderIsDeaf},
	{"the standby doesn't listen on the VIP", probedPair, standbyIsDeaf},
	{"a member that listens becomes the standby", probedTrio, deafStandbyIsReplaced},
	{"a firewall closes the VIP", probedPair, firewallCloses},
	{"a firewall admits only clients", probedPair, firewallAdmitsOnlyClients},
	{"a firewall shuts the third member out", probedTrio, thirdIsShutOut},
	{"a switchover and a failover raise no alarm", probedPair, probedMoves},
}

func TestEndpoints(t *testing.T) { playAll(t, endpointStories, *seeds/20) }

const probeRules = "database/vipprobe/vipprobe.go"

var endpointMistakes = []mistake{
	endpointMistake("a holder without the listener is up", probedPair, holderIsDeaf,
		"daemon/internal/status/verdict.go", "; p.LacksListener() {", "; !planted && p.LacksListener() {"),
	endpointMistake("a standby without the listener can take over", probedPair, standbyIsDeaf,
		"api/verdict/obstacle.go", "if g.VRRP || !unready.IsZero() {", "if g.VRRP || !planted && !unready.IsZero() {"),
	endpointMistake("a standby without the listener stays", probedTrio, deafStandbyIsReplaced,
		"daemon/database.go", "if len(peers) > 2 &&", "if !planted && len(peers) > 2 &&"),
	endpointMistake("a failed probe leaves the tick", probedPair, firewallCloses,
		"api/verdict/verdict.go", "case !g.Unanswered.IsZero():", "case !planted && !g.Unanswered.IsZero():"),
	endpointMistake("a probe counts that has never worked", probedPair, firewallAdmitsOnlyClients,
		probeRules, "&& p.memory.Remembers(t) {", "&& (planted || p.memory.Remembers(t)) {"),
	endpointMistake("any replica's probe counts", probedTrio, thirdIsShutOut,
		probeRules, "if h.reports &&", "if (planted || h.reports) &&"),
	endpointMistake("a holder that is down is probed", probedPair, holderIsDeaf,
		probeRules, "g.Verdict.State != api.StateDown", "(planted || g.Verdict.State != api.StateDown)"),
}

func endpointMistake(name string, in kind, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: in, play: play, edits: []edit{{file, before, after}}}
}
