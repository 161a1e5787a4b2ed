package mysql

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
)

// oneRange matches a GTID set with one server's transactions, without a gap.
var oneRange = regexp.MustCompile(`^([0-9a-f-]{36}):(\d+)(?:-\d+)?$`)

// IsTail implements [database.Renewer].
func (s *Server) IsTail(extra database.Extra, fork string) bool {
	own, _ := s.uuid()
	m := oneRange.FindStringSubmatch(extra.Positions)
	return m != nil && m[1] != own && lastOf(fork, m[1]) > 0 && m[2] == fmt.Sprint(lastOf(fork, m[1])+1)
}

// Renew implements [database.Renewer].
func (s *Server) Renew(ctx context.Context, from io.Reader, extra database.Extra, fork string) error {
	former, _, _ := strings.Cut(extra.Positions, ":")
	first, uuid := lastOf(fork, former)+1, strings.ReplaceAll(former, "-", "")
	return s.replaceData(ctx, from, func(ctx context.Context) bool {
		return s.IsTail(extra, fork) && s.host.KeepTail(ctx, "STOP REPLICA", func(t logfile.Transaction) bool {
			return t.Number == first && hex.EncodeToString(t.UUID[:]) == uuid
		})
	})
}
