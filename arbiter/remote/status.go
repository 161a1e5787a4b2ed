package remote

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Status is this node's view of the ledger, for people.
type Status struct {
	Leader string // the arbiter's name, "" when unknown
	// Quorum says that a proposal would be agreed now, as far as this node can tell. It decides nothing.
	Quorum  bool
	Problem string // what keeps this node from the ledger, or ""
	// Warnings are further things that an operator should know.
	Warnings []string
	// Problems are Problem and Warnings with their codes, in that order.
	Problems []problem.Problem
	Index    uint64 // of the newest record this node knows
	// Seats are the listed arbiters as this node reaches them itself.
	Seats []arbiter.Seat
}

// Status tells how the arbiters are reached.
func (l *Ledger) Status() Status {
	l.mu.Lock()
	to, doubt, other, refused := l.to, l.doubt, l.other, l.refused
	l.mu.Unlock()
	s := Status{Seats: l.seats()}
	if r, known := l.feed.Record(); known {
		s.Index = r.Index
	}
	if to != nil {
		if v := to.view(); v.beacon.Leads {
			s.Leader = v.name
		} else {
			s.Leader = v.beacon.Leader
		}
		s.Quorum = !doubt
	}
	switch {
	case other != nil && to == nil:
		return s.with(problem.Of(other, problem.OtherLedger), nil)
	case refused != nil:
		s.Quorum = false
		return s.with(problem.Of(refused, problem.ArbitersRefuse), nil)
	case to == nil:
		return s.with(problem.Problem{
			Code: problem.NoQuorum, What: "no quorum: the shared arbiters, which form the Raft cluster, are unreachable or have no leader", Remedy: "a majority of the shared arbiters must be up and reach each other",
		}, l.warnings())
	}
	return s.with(problem.Problem{}, l.warnings())
}

// with adds what keeps the node from the ledger, which may be zero, and the lesser problems.
func (s Status) with(first problem.Problem, others []problem.Problem) Status {
	s.Problem, s.Warnings = first.String(), problem.Texts(others)
	s.Problems = slices.DeleteFunc(slices.Insert(others, 0, first), problem.Problem.IsZero)
	return s
}

func (l *Ledger) warnings() []problem.Problem {
	all := []problem.Problem{strainProblems[l.strain()]}
	var slow problem.Problem
	for _, p := range l.posts {
		v := p.view()
		if v.lit {
			all = append(all, p.expired(l.o.Node))
		}
		if v.refuses {
			all = append(all, problem.Problem{
				Code: problem.LedgerSpareRefuses, Node: l.o.Node, Device: p.address,
				What:   fmt.Sprintf("%s can't use arbiter %s (%s)", l.o.Node, p.address, v.why.What),
				Remedy: cmp.Or(v.why.Advice(), "check ledger.arbiters, and that arbiter's certificates against ledger.tls"),
			})
		} else if !v.lit {
			all = append(all, problem.Problem{
				Code: problem.ArbiterUnreachable, Device: p.address, What: fmt.Sprintf("arbiter %s is unreachable: %s", p.address, v.why.What),
				Remedy: cmp.Or(v.why.Advice(), "check the arbiter's daemon, and the connection from "+l.o.Node),
			})
		}
		if v.lit && v.beacon.LowOnRoom {
			p := problem.Problem{
				Code: problem.StateDiskFull, Device: p.address, What: fmt.Sprintf("the state disk of arbiter %s is nearly full", p.address),
				Remedy: "free some space or inodes on that arbiter",
			}
			if v.beacon.Stalled {
				p.What = fmt.Sprintf("the state disk of arbiter %s is full and costs it its vote", p.Device)
			}
			all = append(all, p)
		} else if v.lit && v.beacon.Stalled {
			all = append(all, problem.NewArbiterDiskStalled(p.address))
		}
		if v.heartbeat > 0 && slow.IsZero() {
			slow = tooSlow(l.o.TTL, v.heartbeat)
		}
	}
	return slices.DeleteFunc(append(all, slow), problem.Problem.IsZero)
}
