package sim

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// sight is what the judgement and the operator have seen of a server.
type sight struct {
	status *api.Database // as its node's daemon gave it last; nil without one
	asked  *Process      // that has not given the next one yet

	unwatched time.Duration // when its daemon was last unable to see it, or to report that
	able      time.Duration // when it was last able to take over
	ran       time.Duration // when it and its daemon last ran
	unnamed   time.Duration // when it was last not the ledger's partner
	barred    bool          // the ledger lets its node take nothing
	outdated  time.Duration // since when its status says that it lacks writes; or 0
}

// watchEvery is no divisor of a heartbeat's second, so that a status falls into each part of it.
const watchEvery = 700 * time.Millisecond

// watch asks every daemon for its status, again and again.
func (d *Data) watch() {
	d.w.after(min(d.ease(), 3)*watchEvery, d.watch)
	for _, s := range d.servers {
		p := s.n.process
		if p == nil || s.asked == p {
			s.status = nil
			continue
		}
		s.asked = p
		p.request(func(ctx context.Context) error {
			status, err := p.Status(ctx)
			p.tell("status", func() {
				s.asked, s.status = nil, nil
				for _, g := range status.Groups {
					if plain(g.Name) == d.group && g.Database != nil {
						s.status = g.Database
					}
				}
				s.judgeStatus()
				d.w.judgeDetails(status)
			})
			return err
		})
	}
}

// says is what the status of the server's node says of a node's server.
func (s *Server) says(node string) api.DatabaseNode {
	if s.status != nil {
		if i := slices.IndexFunc(s.status.Nodes, func(n api.DatabaseNode) bool { return n.Node == node }); i >= 0 {
			return s.status.Nodes[i]
		}
	}
	return api.DatabaseNode{Why: "it gives no status"}
}

// named is the server of a node; nil for no node's name.
func (d *Data) named(node string) *Server {
	if i := slices.IndexFunc(d.servers, func(s *Server) bool { return s.n.name == node }); i >= 0 {
		return d.servers[i]
	}
	return nil
}
