package drainproof

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/internal/service"
)

// Facts are what a node knows of itself.
type Facts struct {
	// Groups are those of which both this node and the drained one are members.
	Groups []Group
	// Unchecked names a part of the node, such as its fence devices, that has had no check since the
	// request, or is "".
	Unchecked string
}

// Group is one group on this node.
type Group struct {
	Name string
	// Holds says that the group is here, or is coming or leaving. Serves says that all of it is up.
	Holds, Serves bool
	Checks        []Check
	Services      Services
	Server        *Server // nil unless solevip manages a database server here
}

// Check is one health check.
type Check struct {
	health.Options
	HolderOnly bool
	Runs       health.Runs
	// Problem is why the check's state needs attention, or "".
	Problem string
}

// Services are a group's items.
type Services struct {
	Items      []service.ItemReport
	Ineligible string // why a backup could not start them
	// InspectedAfter is the last time of [Prover.InspectAfter] since which each item was inspected.
	InspectedAfter time.Duration
}

// Server is a group's database server, by its last check.
type Server struct {
	Up, Writable bool
	Started      string        // changes with each start
	CheckBegan   time.Duration // of that check
	// RehearsalBegan is of the last rehearsal that had a result.
	RehearsalBegan time.Duration
	// Heartbeat is the newest one that it has committed or applied.
	Heartbeat uint64
	// Async says that it is a replica by configuration, whose replay may be delayed.
	Async bool
}

const (
	// settleTime is how long a holder's services must have run when they are inspected.
	settleTime = 5 * time.Second
	// serviceTime and serverTime are how long their proofs may take. A new primary's commits may wait
	// for the former one to rejoin.
	serviceTime, serverTime = time.Minute, 2 * time.Minute
)

// Prover follows the proofs of one node. The zero value is ready.
type Prover struct {
	request Request
	groups  map[string]*baseline
}

// baseline is where a group's proof begins.
type baseline struct {
	lifetime
	at        time.Duration
	begun     []uint64      // by check: the last run that doesn't count
	inspect   time.Duration // see [Prover.InspectAfter]
	heartbeat uint64        // of the first check of the server that counts
}

// lifetime changes when a group's proof must begin again.
type lifetime struct {
	serves      bool
	restarts    int
	serverStart string
}

func lifetimeOf(g Group) lifetime {
	l := lifetime{serves: g.Serves}
	for _, item := range g.Services.Items {
		l.restarts += item.Restarts
	}
	if g.Server != nil {
		l.serverStart = g.Server.Started
	}
	return l
}

// Step returns the report of the node self. A new request discards all earlier proof.
func (p *Prover) Step(now time.Duration, self string, req Request, f Facts) Report {
	if req != p.request {
		*p = Prover{request: req, groups: map[string]*baseline{}}
	}
	if req == (Request{}) {
		return Report{}
	}
	r := Report{Request: req, Result: Proved}
	for _, g := range f.Groups {
		b := p.updateBaseline(now, g)
		findings := []finding{judgeRole(g), b.judgeServices(g), b.judgeServer(g.Server, g.Serves, req.Node == self)}
		for i, c := range g.Checks {
			findings = append(findings, judgeCheck(c, b.begun[i], g.Serves))
		}
		for _, found := range findings {
			if found.result > r.Result {
				r.Result, r.Group, r.Why = found.result, g.Name, found.why
			}
		}
		r.Within = max(r.Within, proofTime(g))
	}
	if r.Result == Proved && f.Unchecked != "" {
		r.Result, r.Why = Pending, "waiting for a new check of "+f.Unchecked
	}
	return r
}

// InspectAfter is the time after which each of a group's services must be inspected again, or 0.
func (p *Prover) InspectAfter(group string) time.Duration {
	if b := p.groups[group]; b != nil {
		return b.inspect
	}
	return 0
}

func (p *Prover) updateBaseline(now time.Duration, g Group) *baseline {
	b := p.groups[g.Name]
	if b == nil || b.lifetime != lifetimeOf(g) {
		b = &baseline{lifetime: lifetimeOf(g), at: now}
		for _, c := range g.Checks {
			b.begun = append(b.begun, c.Runs.Begun)
		}
		p.groups[g.Name] = b
	}
	if b.inspect == 0 && (!g.Serves || now >= b.at+settleTime) {
		b.inspect = now
	}
	if s := g.Server; s != nil && b.heartbeat == 0 && s.Up && s.CheckBegan > b.at {
		b.heartbeat = s.Heartbeat
	}
	return b
}

// proofTime lets each check fail as often as it may, and then pass.
func proofTime(g Group) (longest time.Duration) {
	for _, c := range g.Checks {
		longest = max(longest, time.Duration(c.Fall+c.Rise)*max(c.Interval, c.Timeout))
	}
	if len(g.Services.Items) > 0 {
		longest = max(longest, serviceTime)
	}
	if g.Server != nil {
		longest = max(longest, serverTime)
	}
	return longest
}

// finding is zero if nothing is missing.
type finding struct {
	result Result
	why    string
}

func judgeRole(g Group) finding {
	if g.Holds && !g.Serves {
		return finding{Pending, "the group is starting or stopping, or a service is down"}
	}
	return finding{}
}

// judgeCheck counts the runs after the one numbered begun. A check that finds a healthy server in the
// other role passes, unless it finds a replica on the holder.
func judgeCheck(c Check, begun uint64, serves bool) finding {
	fails := func(why string) string { return fmt.Sprintf("the health check '%s' fails: %s", c.Name, why) }
	inRow, last := c.Runs.InRowAfter(begun), c.Runs.Last
	hasFailed := inRow > 0 && (last == health.Failed || last == health.FoundReplica && serves)
	switch idle := c.HolderOnly && !serves; {
	case idle && c.Problem != "": // it failed when the group was here
		return finding{Failed, fails(c.Problem)}
	case idle:
	case hasFailed && inRow >= c.Fall:
		return finding{Failed, fails(c.Runs.Why)}
	case hasFailed:
		return finding{Failing, fails(c.Runs.Why)}
	case inRow < c.Rise || last == health.Ignored:
		return finding{Pending, fmt.Sprintf("waiting for the health check '%s' to pass", c.Name)}
	case c.Problem != "":
		return finding{Failing, fails(c.Problem)}
	}
	return finding{}
}

func (b *baseline) judgeServices(g Group) finding {
	s := g.Services
	switch {
	case len(s.Items) == 0:
		return finding{}
	case b.inspect == 0 || s.InspectedAfter != b.inspect:
		return finding{Pending, "waiting for a new check of the services"}
	case s.Ineligible != "":
		return finding{Failing, s.Ineligible}
	}
	for _, item := range s.Items {
		isNeeded := item.Kind != service.KindAddresses && (item.Pending == "" || item.Pending == service.Changed)
		if g.Serves && isNeeded && item.State != service.Running {
			return finding{Failing, item.Name + " is not running: " + cmp.Or(item.Why, string(item.State))}
		}
	}
	return finding{}
}

// judgeServer wants a heartbeat to pass through the server. After its update, it must also rehearse.
func (b *baseline) judgeServer(s *Server, serves, updated bool) finding {
	if s == nil {
		return finding{}
	}
	switch isStill := s.Heartbeat == 0 || s.Heartbeat == b.heartbeat; {
	case s.CheckBegan <= b.at:
		return finding{Pending, "waiting for a new check of the database server"}
	case !s.Up: // it may be in crash recovery
		return finding{Pending, "the database server does not respond"}
	case serves && !s.Writable:
		return finding{Failing, "the database server is read-only"}
	case serves && isStill:
		return finding{Pending, "the database server has not committed a new write"}
	case !s.Async && isStill:
		return finding{Pending, "the database server has not replayed a new write"}
	case updated && s.RehearsalBegan <= b.at:
		return finding{Pending, "waiting for a new rehearsal of a takeover"}
	}
	return finding{}
}
