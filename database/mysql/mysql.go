// Package mysql drives the MySQL server on this machine, 8.0.27 or later, as a [database.Server].
// It owns the statements, their order within a step, and their time limits. It doesn't decide when
// a step comes, and knows nothing of leases.
//
// Semi-synchronous replication makes commits wait, always AFTER_SYNC and without a time-out: only
// the caller may end a wait. These habits of the server shape the package:
//
//   - An orderly stop acknowledges the commits that wait. So its unit calls [Server.PrepareStop].
//   - A CREATE USER or GRANT that waits blocks all logins. So one connection is kept for
//     statements without tables.
//   - Crash recovery commits all that is in the binary log, acknowledged or not. So [Server.Trim]
//     cuts the log before a former writer starts.
//   - A replica follows a source without complaint when it has transactions that the source lacks.
//     So it never starts to replicate by itself, and [Server.Follow] compares GTIDs first.
//   - Any replica that asks for it may acknowledge commits. So [Server.Mend] sends away all but the
//     partner, which is known by what its server says at its configured address.
package mysql

import (
	"cmp"
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
)

// Options say where the server is. What is empty is found.
type Options = mysqlbase.Options

// Server is the MySQL server on this machine.
type Server struct {
	o       *Options
	host    *mysqlbase.Host
	sending sync.Mutex // one copy at a time

	steppingDown sync.WaitGroup

	// Work that Look starts in the background.
	tables     mysqlbase.Survey
	events     mysqlbase.Survey // records which scheduled events the writer runs
	unsticking mysqlbase.Survey // see [Server.unstick]
	asking     mysqlbase.Survey // see [Server.askAll]
	comparing  mysqlbase.Survey // see [Server.recompare]
	accepting  mysqlbase.Survey // see [Server.acceptOffers]

	roll    roll
	doubt   doubt
	gaps    gaps
	metered metered

	relaySync relaysync.Leftover

	mu          sync.Mutex
	closed      local.Process // that Close found open, for Reopen
	last        facts         // of the last Look that got all answers
	progress    progress
	compared    comparison
	dismissed   acknowledger // the last stranger
	dismissedAt time.Time
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	o.Unit = cmp.Or(o.Unit, defaultUnit())
	host, err := mysqlbase.New(mysqlbase.Kind{Name: "MySQL", TimeLimit: "max_execution_time", Sections: []string{"server", "mysqld"},
		Member: mysqlbase.Account, Privileges: privileges}, &o)
	if err != nil {
		return nil, err
	}
	return &Server{o: &o, host: host}, nil
}

// Stop closes the connections. The server runs on.
func (s *Server) Stop() {
	for _, work := range []*mysqlbase.Survey{&s.tables, &s.events, &s.unsticking, &s.asking, &s.comparing, &s.accepting} {
		work.End()
	}
	s.steppingDown.Wait()
	s.host.Disconnect()
}

// session is one connection, with the statements that only MySQL has.
type session struct{ *mysqlbase.Session }

// with runs a function with a connection and the server's facts.
func (s *Server) with(ctx context.Context, do func(session, facts) error) error {
	conn, err := s.host.Session(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := session{conn}
	f, err := s.facts(ctx, c)
	if err != nil {
		return err
	}
	return do(c, f)
}

// remote is a connection to another node's server, to be closed by the caller.
func (s *Server) remote(ctx context.Context, c session, peer database.Peer) (session, error) {
	there, err := s.host.Remote(ctx, c.Session, peer)
	return session{there}, err
}

// Admit implements [account.Admitter].
func (s *Server) Admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	return s.host.Admit(ctx, node, seen, m)
}

// value evaluates an expression.
func (c session) value(ctx context.Context, expression string, args ...any) (string, error) {
	row, err := c.Row(ctx, "SELECT "+expression+" AS value", args...)
	return row["value"], err
}

// kill disconnects a session, unless it is gone.
func (c session) kill(ctx context.Context, id string) error {
	if err := c.Exec(ctx, "KILL "+id); err != nil && !mysqlbase.Is(err, mysqlbase.ErrNoSuchThread) {
		return err
	}
	return nil
}
