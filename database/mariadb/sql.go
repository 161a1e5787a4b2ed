package mariadb

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// errNoSuchQuery is the server's answer to KILL QUERY ID for a statement that has ended.
const errNoSuchQuery = 1957

type process = local.Process

// session is one connection, with the statements that only MariaDB has.
type session struct {
	*mysqlbase.Session
	s *Server
}

// session takes a connection, to be closed by the caller.
func (s *Server) session(ctx context.Context) (*session, error) { return s.wrap(s.host.Session(ctx)) }

// remote is a connection to another node's server, with the account for replication.
func (s *Server) remote(ctx context.Context, c *session, peer database.Peer) (*session, error) {
	return s.wrap(s.host.Remote(ctx, c.Session, peer))
}

func (s *Server) wrap(c *mysqlbase.Session, err error) (*session, error) {
	if err != nil {
		return nil, err
	}
	return &session{c, s}, nil
}

// threads is the list of processes. The full one passes through a table on the disk, which the
// server waits for while that is full. The short one has no query_id, and whole seconds only.
func (c *session) threads(ctx context.Context, f facts) ([]map[string]string, error) {
	if local.FullDisk(filepath.SplitList(f.set["tmpdir"])) == "" {
		return c.Rows(ctx, `SELECT id, user, host, command, COALESCE(state, '') AS state, time, time_ms, query_id, LEFT(info, 80) AS info
			FROM information_schema.processlist WHERE id <> CONNECTION_ID()`)
	}
	const short = "SHOW PROCESSLIST /* solevip */"
	threads, err := c.Rows(ctx, short)
	for _, t := range threads {
		t["time_ms"] = t["time"] + "000"
	}
	return slices.DeleteFunc(threads, func(t map[string]string) bool { return t["info"] == short }), err
}

// withFacts runs a step with a connection and the server's facts.
func (s *Server) withFacts(ctx context.Context, do func(*session, facts) error) error {
	return s.with(func(c *session, ctx context.Context) error {
		f, err := c.facts(ctx)
		if err != nil {
			return err
		}
		return do(c, f)
	})(ctx)
}
