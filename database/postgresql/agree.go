package postgresql

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
)

// agree ends with data that can follow the writer's, or changes nothing.
func (s *Server) agree(ctx context.Context, writer database.Peer) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := s.remote(ctx, c, writer)
	if err != nil {
		return err
	}
	defer there.drop()
	const system = "SELECT system_identifier AS id, pg_is_in_recovery() AS standby FROM pg_control_system()"
	here, err := c.row(ctx, system)
	if err != nil {
		return err
	}
	theirs, err := there.row(ctx, system)
	switch {
	case err != nil:
		return err
	case theirs["standby"] != "f":
		return fmt.Errorf("%s isn't open yet", writer.Node)
	case theirs["id"] != here["id"]:
		return &database.Extra{Positions: "all", Detail: "this is another database than the writer's, and needs a copy of it: solevip db rebuild"}
	}
	f, err := c.settle(ctx, func(facts) bool { return true })
	if err != nil {
		return err
	}
	end, err := parseLSN(f.row["at"])
	if err != nil {
		return err
	}
	logs := logs{s: s, there: there, segment: f.segment()}
	if same, err := logs.same(ctx, end); same || err != nil {
		return err
	}
	t, err := logs.parted(ctx, end)
	if err != nil {
		return err
	}
	if why := s.mayDiscard(ctx, t, f, there); why != nil {
		return s.extra(ctx, c, t, why)
	}
	s.o.Log.Warn("removes what no replica has acknowledged", "from", t.from, "to", t.to, "commits", len(t.commits))
	return s.rewind(ctx, c, there, writer)
}
