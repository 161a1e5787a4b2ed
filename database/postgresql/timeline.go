package postgresql

import (
	"context"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// history reads one of this server's history files. The first timeline has none.
func (s *Server) history(of wal.Timeline) (wal.History, error) {
	text, err := s.user().ReadFile(s.walFile(of.HistoryFile()))
	if err != nil && of != 1 {
		return nil, err
	}
	return wal.ParseHistory(of, string(text))
}

func (s *Server) control(ctx context.Context) (c wal.Control, err error) {
	text, err := s.output(ctx, "pg_controldata", s.o.Data)
	if err != nil {
		return c, err
	}
	_, unlabelled := os.Stat(s.file("backup_label"))
	return wal.ParseControl(text, unlabelled == nil)
}

// laterTimelines sorts the history files of later timelines by whether the data may be on them.
// The others are foreign: an archive or a source brought them.
func (s *Server) laterTimelines(c wal.Control) (own, foreign []wal.Timeline, err error) {
	files, err := os.ReadDir(s.walFile(""))
	if err != nil {
		return nil, nil, err
	}
	for _, file := range files {
		id := wal.TimelineOf(file.Name())
		if id <= c.Timeline() || file.Name() != id.HistoryFile() {
			continue
		}
		h, err := s.history(id)
		switch {
		case err != nil:
			return nil, nil, err
		case c.MayBeOn(h):
			own = append(own, id)
		default:
			foreign = append(foreign, id)
		}
	}
	return own, foreign, nil
}

func (s *Server) walFile(name string) string { return filepath.Join(s.o.Data, "pg_wal", name) }
