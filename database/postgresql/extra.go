package postgresql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/internal/text/private"
)

// mayDiscard says why a tail must wait for a person, or nil: its commits waited for a partner, and
// that partner is the writer now, and lacks them. A client that cancelled such a wait was answered
// with success all the same, so they are kept before they are removed.
func (l logs) mayDiscard(ctx context.Context, t *waldump.Tail, f replstate.Facts) error {
	switch {
	case !t.Known:
		return errors.New("the WAL can't be matched with the primary's, so the point of divergence is unknown")
	case len(t.Commits) == 0:
		return nil
	case t.AfterRestart:
		return errors.New("the server was restarted after the timelines diverged, perhaps without solevip, and accepted writes")
	case f.Note.With != "":
		return l.waitedForWriter(ctx, t, f)
	case l.tookOverAt(ctx, t.From): // a standby doesn't know whom its source waited for
		return nil
	}
	return errors.New("the primary doesn't have these commits, and clients may have seen them succeed")
}

// waitedForWriter says why a former writer's note doesn't cover its tail, or nil.
func (l logs) waitedForWriter(ctx context.Context, t *waldump.Tail, f replstate.Facts) error {
	writer, err := l.writersNote(ctx)
	if err != nil {
		return err
	}
	switch {
	case !strings.Contains(f.Settings["synchronous_standby_names"], f.Note.With):
		return errors.New("synchronous_standby_names was changed; if commits didn't wait for the synchronous standby, clients saw them succeed")
	case f.Note.With != writer.Life:
		return errors.New("the current primary was not the synchronous standby for these commits")
	case t.From < f.Note.Since:
		return errors.New("some were committed before synchronous replication began, so clients may have seen them succeed")
	}
	return nil
}

func (l logs) writersNote(ctx context.Context) (n datadir.Note, err error) {
	r, err := l.there.Row(ctx, "SELECT convert_from(pg_read_binary_file('"+datadir.NoteFile+"'), 'UTF8') AS text")
	if err != nil {
		return n, err
	}
	err = json.Unmarshal([]byte(r["text"]), &n)
	return n, err
}

const extraRows = 20 // that db extra shows

// extra describes the tail.
func (l logs) extra(ctx context.Context, t *waldump.Tail, why error) error {
	if !t.Known {
		return &database.Extra{Positions: "up to " + t.To.String(), Detail: why.Error() + "; to replace the data with the primary's: solevip db rebuild"}
	}
	var rows, tables []string
	for row, err := range l.salvage().Rows(ctx, t) {
		if err != nil || len(rows) == extraRows {
			rows = append(rows, "... and more")
			break
		}
		if rows = append(rows, row.Line); row.Table != "" {
			tables = append(tables, row.Table)
		}
	}
	return &database.Extra{
		Positions: fmt.Sprintf("%s to %s", t.From, t.To), Detail: fmt.Sprintf("%v; %s", why, database.DescribeExtra(len(t.Commits), tables)),
		Rows: private.New(strings.Join(rows, "; ")),
	}
}

// forksFile lists the positions at which a partner was promoted, newest last. The ledger
// forgets a position when the former writer is back, and a third member may return after that.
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
		s.o.Log.Warn("failover LSN not recorded; a third member may need a rebuild", "err", err)
	}
}

// tookOverAt reports whether the primary's WAL forked at a position because a partner took over.
// That partner then confirmed no commit after the position.
func (l logs) tookOverAt(ctx context.Context, at wal.LSN) bool {
	if l.s.expected().Fork == at.String() {
		return true
	}
	r, _ := l.there.Row(ctx, "SELECT convert_from(pg_read_binary_file('"+forksFile+"', 0, 4096, true), 'UTF8') AS text")
	return slices.Contains(strings.Fields(r["text"]), at.String())
}
