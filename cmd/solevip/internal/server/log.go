package server

import (
	"io"
	"log/slog"

	"github.com/solevip/solevip/cmd/solevip/internal/journal"
	"github.com/solevip/solevip/config"
)

// newLog is the daemon's log. In the journal its lines have priorities, and text has no time stamp
// beside the journal's. JSON keeps its field "time", because programs read that.
func newLog(w io.Writer, l config.Log, toJournal bool) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		level = slog.LevelInfo // config allows only the four names
	}
	asJSON := l.Format == "json"
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		secondStamp := toJournal && !asJSON && len(groups) == 0 && a.Key == slog.TimeKey
		if secondStamp || isNoError(a) {
			return slog.Attr{}
		}
		return a
	}}
	format := func(w io.Writer) slog.Handler {
		if asJSON {
			return slog.NewJSONHandler(w, o)
		}
		return slog.NewTextHandler(w, o)
	}
	if toJournal {
		return slog.New(journal.NewHandler(w, format))
	}
	return slog.New(format(w))
}

// isNoError is true of a nil error. Shown as err=<nil>, it would be found by a search for errors.
func isNoError(a slog.Attr) bool {
	return (a.Key == "err" || a.Key == "error") && a.Value.Any() == nil
}
