package postgresql

import (
	"context"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// forksFile lists the places at which a writer took over as the partner, newest last. The ledger
// forgets such a place when the former writer is back, and a third member may return after that.
const (
	forksFile = "solevip.forks"
	mostForks = 32
)

// recordFork adds the ledger's fork to the writer's list. It comes before each pairing.
func (s *Server) recordFork() {
	text, _ := s.data().Read(forksFile)
	forks, fork := strings.Fields(string(text)), s.expected().Fork
	if fork == "" || slices.Contains(forks, fork) {
		return
	}
	forks = append(forks[max(0, len(forks)+1-mostForks):], fork)
	if err := s.data().Write(forksFile, strings.Join(forks, "\n")+"\n"); err != nil {
		s.o.Log.Warn("place of the take-over not recorded; a third member may need a new copy", "err", err)
	}
}

// tookOverAt reports whether the writer's log went on from a place because a partner took over. Then
// that partner confirmed no commit behind that place.
func (l logs) tookOverAt(ctx context.Context, at wal.LSN) bool {
	if l.s.expected().Fork == at.String() {
		return true
	}
	r, _ := l.there.Row(ctx, "SELECT convert_from(pg_read_binary_file('"+forksFile+"', 0, 4096, true), 'UTF8') AS text")
	return slices.Contains(strings.Fields(r["text"]), at.String())
}
