package mysql

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// connections runs statements on this node's server, and logs in to those of other members.
type connections struct {
	o    *Options
	host *mysqlbase.Host
}

// session is one connection, with the statements that only MySQL has.
type session struct{ *mysqlbase.Session }

// with runs a function with a connection and the server's facts.
func (db connections) with(ctx context.Context, do func(session, facts) error) error {
	conn, err := db.host.Session(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := session{conn}
	f, err := db.facts(ctx, c)
	if err != nil {
		return err
	}
	return do(c, f)
}

// remote connects to another member's server. The caller closes the session.
func (db connections) remote(ctx context.Context, c session, peer dbstate.Peer) (session, error) {
	there, err := db.host.Remote(ctx, c.Session, peer)
	return session{there}, err
}

func (c session) value(ctx context.Context, expression string, args ...any) (string, error) {
	row, err := c.Row(ctx, "SELECT "+expression+" AS value", args...)
	return row["value"], err
}
