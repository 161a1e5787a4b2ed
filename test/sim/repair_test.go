package sim

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
)

// tend is an operator who does what the status asks for a database.
func (d *Data) tend() {
	writer := d.named(d.record.Data.Writer)
	if writer == nil || !writer.n.answers(d.group) || d.record.Data.IsDetached() {
		return
	}
	for _, s := range d.servers {
		switch self := s.says(s.n.name); {
		case s == writer || s.status == nil || !s.operable() || s.ordinary:
		case self.Untrusted && self.Up, s.status.Server.Extra != "":
			s.rebuild()
		}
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
	s.command("db rebuild", func(ctx context.Context, p *Process, group string) error {
		_, err := p.Rebuild(ctx, api.RebuildRequest{Group: group})
		return err
	})
}
