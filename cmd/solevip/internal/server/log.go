package server

import (
	"io"
	"log/slog"

	"github.com/solevip/solevip/cmd/solevip/internal/journal"
	"github.com/solevip/solevip/config"
)

// newLog is the daemon's log.
func newLog(w io.Writer, l config.Log, toJournal bool) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		level = slog.LevelInfo // config allows only the four names
	}
	return journal.Format{Level: level, JSON: l.Format == "json"}.Log(w, toJournal)
}
