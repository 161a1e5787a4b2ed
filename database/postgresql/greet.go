package postgresql

import (
	"context"
	"net/netip"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/greeting"
)

// Greet needs no login.
func (p *probe) Greet(ctx context.Context, _ dbstate.Peer, at netip.AddrPort) dbstate.Greeting {
	return greeting.PostgreSQL(ctx, greeting.Source(p.pg.o.Account), at)
}
