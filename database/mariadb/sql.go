package mariadb

import (
	"context"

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
