package sim

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
)

// tend is an operator who does what the status asks for a database.
func (d *Data) tend() {
	primary := d.named(d.record.Data.Primary)
	switch {
	case primary == nil || d.record.Data.IsDetached():
	case primary.outdated != 0 && d.w.now > primary.outdated+hesitation:
		d.best().acceptLoss()
	case primary.writable && primary.n.answers(d.group):
		for _, s := range d.servers {
			if s != primary && s.status != nil && s.status.Server != nil && s.operable() && !s.ordinary {
				s.repair(primary)
			}
		}
	}
}

// hesitation is how long an operator waits for the partner to take over, before she accepts a loss.
const hesitation = 6 * time.Second

// repair is db init on a replica that needs a copy. Half of the operators compare the data first.
func (s *Server) repair(primary *Server) {
	switch self := s.says(s.n.name); {
	case s.status.Server.Errant != "":
		s.rebuild()
	case s.known == s.copy:
		if s.n.w.now > s.knownSince+4*hesitation { // solevip may rebuild it
			s.rebuild()
		}
	case !self.Untrusted || !self.Up:
	case s.n.w.writes.IntN(2) == 0 && s.equals(primary):
		s.command("db init --keep-data", func(ctx context.Context, p *Process, group string) error {
			return p.Vouch(ctx, api.VouchRequest{Group: group, Operator: "ann"})
		})
	default:
		s.rebuild()
	}
}

// equals reports whether two servers have the same tables when they have applied the same log.
func (s *Server) equals(o *Server) bool {
	return len(s.blunders)+len(o.blunders) == 0 && slices.Equal(s.unlogged, o.unlogged) &&
		len(s.differingTables(o)) == 0
}

// best is the server that lacks the fewest acknowledged writes.
func (d *Data) best() *Server {
	return slices.MinFunc(d.servers, func(a, b *Server) int { return len(d.lacking(a.disk)) - len(d.lacking(b.disk)) })
}

func (s *Server) acceptLoss() {
	if s.works() && s.operable() {
		s.command("db accept-loss --to "+s.n.name, func(ctx context.Context, p *Process, group string) error {
			return p.AcceptLoss(ctx, api.AcceptLossRequest{Group: group, To: s.n.name, Operator: "ann", Reason: "it has the best data"})
		})
	}
}

// command runs an operator's command on the server's node, and no other one meanwhile.
func (s *Server) command(words string, do func(ctx context.Context, p *Process, group string) error) {
	p, group := s.n.process, s.n.own(s.data.group)
	s.note("solevip %s", words)
	s.operated = p
	p.request(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		defer p.tell("operator", func() { s.operated, s.status = nil, nil })
		return do(ctx, p, group)
	})
}

func (s *Server) rebuild() {
	s.condemned = s.copy
	s.command("db rebuild", func(ctx context.Context, p *Process, group string) error {
		_, err := p.Rebuild(ctx, api.RebuildRequest{Group: group})
		return err
	})
}

// withOrderedRebuilds returns the ledger's list of copies as it is after the rebuilds that operators ordered.
func (w *World) withOrderedRebuilds(group, copies string) string {
	entries := strings.Fields(copies)
	for _, d := range w.data {
		for _, s := range d.servers {
			if i := slices.Index(entries, s.n.name+"="+s.condemned); i >= 0 && d.group == group {
				entries[i] = s.n.name + "=" + s.copy
			}
		}
	}
	return strings.Join(entries, " ")
}
