package mysql

import (
	"context"
	"time"

	"github.com/solevip/solevip/database"
)

// metered is what [Server.Progress] remembers between two calls.
type metered struct {
	confirmed uint64 // as it was reported last
	stalled   bool   // a commit waited then, and none had been acknowledged
	doubted   bool   // a stranger may have ended that wait
}

// Progress implements [database.Meter]. The server counts any replica's acknowledgement. So when one
// ends a silence, it counts only if no stranger may have sent it, or once the doubt is settled.
func (s *Server) Progress(ctx context.Context) (database.Progress, error) {
	p, err := s.host.Progress(ctx, "Rpl_semi_sync_source_")
	if err != nil {
		return p, err
	}
	m := &s.metered
	advanced := p.Confirmed > m.confirmed
	if m.stalled && advanced && !m.doubted && p.Waits {
		if err := s.noteStrangers(ctx); err != nil {
			return database.Progress{}, err
		}
		m.doubted = true
	}
	if m.doubted = m.doubted && p.Waits && s.doubt.lasts(); m.doubted {
		return database.Progress{Waits: true, Waiting: true, Client: true, Written: m.confirmed + 1, Confirmed: m.confirmed}, nil
	}
	m.confirmed, m.stalled = p.Confirmed, p.Waiting && !advanced
	return p, nil
}

// noteStrangers raises a doubt if a stranger acknowledges.
func (s *Server) noteStrangers(ctx context.Context) error {
	c, err := s.host.Watch(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	acks, err := session{c}.acknowledgers(ctx)
	for _, a := range s.roll.call(acks, s.roll.entitled()).strangers {
		s.doubt.blame(time.Now(), a)
	}
	return err
}
