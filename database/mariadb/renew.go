package mariadb

import (
	"context"
	"io"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
)

// IsTail implements [database.Renewer].
func (*Server) IsTail(extra database.Extra, fork string) bool { return tailBegins(extra, fork) != nil }

// tailBegins is the first transaction after the fork in each domain that has extra ones. It is nil
// unless the server that wrote last before the fork wrote them all.
func tailBegins(extra database.Extra, fork string) (first position) {
	last, _ := parsePosition(extra.Positions)
	at, _ := parsePosition(fork)
	for _, g := range last {
		i := slices.IndexFunc(at, func(f gtid) bool { return f.domain == g.domain && f.server == g.server && f.number < g.number })
		if i < 0 {
			return nil
		}
		first = append(first, gtid{g.domain, g.server, at[i].number + 1})
	}
	return first.unique()
}

// Renew implements [database.Renewer].
func (s *Server) Renew(ctx context.Context, from io.Reader, extra database.Extra, fork string) error {
	return s.replaceData(ctx, from, func(ctx context.Context) bool {
		first := tailBegins(extra, fork)
		return first != nil && !slices.ContainsFunc(first, func(g gtid) bool {
			return !s.host.KeepTail(ctx, "STOP SLAVE", func(t logfile.Transaction) bool { return gtidOf(t) == g })
		})
	})
}
