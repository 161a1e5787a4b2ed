package sim

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/dbstate"
)

// statistics is what a server remembers of its sessions' statements. A restart clears it.
type statistics struct {
	counted    counts
	loader     string // the session that is loading data past the log
	loggedAt   int64  // when a client's write was last executed
	bypassedAt int64  // when imports was last written
}

type counts struct{ bypasses, proofs, alters int }

// statsReading is a server's statistics at one moment.
type statsReading struct {
	run int
	counts
	at int64
}

func (r statsReading) token() string { return fmt.Sprint(r.run, r.bypasses, r.proofs, r.alters, r.at) }

func parseReading(token string) (r statsReading, ok bool) {
	_, err := fmt.Sscan(token, &r.run, &r.bypasses, &r.proofs, &r.alters, &r.at)
	return r, err == nil
}

// signalReader is the driver's memory between two calls of Signals.
type signalReader struct {
	token  string
	readAt int64
}

func (d *statements) Signals(ctx context.Context, token string) (dbstate.Signals, error) {
	s, before := d.s, d.signalReader
	if before.token == "" {
		before.token = token
	}
	signals, err := query(ctx, tableReader{d.p, s}, "signals", func() (dbstate.Signals, error) {
		signals := s.signalsSince(before)
		s.lastReading = signals.Token
		return signals, nil
	})
	if err == nil {
		d.signalReader = signalReader{signals.Token, signals.Now}
	}
	return signals, err
}

func (s *Server) signalsSince(before signalReader) dbstate.Signals {
	is := statsReading{s.runCount, s.counted, s.clock().UnixMilli()}
	was, known := parseReading(before.token)
	if !known {
		was = is
	}
	out := dbstate.Signals{Token: was.token(), Now: is.at, Since: max(was.at, before.readAt), Loader: s.loader}
	if out.Restarted = is.run != was.run; out.Restarted {
		was.counts = counts{}
	}
	out.Bypassed, out.Proved, out.Altered = is.bypasses > was.bypasses, is.proofs > was.proofs, is.alters > was.alters
	if out.Restarted || is.counts != was.counts {
		out.Token = is.token()
	}
	return out
}

// mayDiffer says that the servers replicate statements' results, as MariaDB and MySQL do. Those that
// rewind stand for PostgreSQL. The release before compares nothing.
func (p *Process) mayDiffer() bool { return !p.old && !p.n.w.plan.Rewinds }
