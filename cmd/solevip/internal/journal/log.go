package journal

import (
	"io"
	"log/slog"
)

// Format is how a log is written. The zero value is text from the level info on.
type Format struct {
	Level slog.Level
	JSON  bool
}

// CommandLog is the log of a command, which a unit may run as well as a person.
func CommandLog(stderr io.Writer) *slog.Logger { return Format{}.Log(stderr, Reads(stderr)) }

// Log writes to w. In the journal its lines have priorities, and text has no time stamp beside the
// journal's. JSON keeps its field "time", because programs read that.
func (f Format) Log(w io.Writer, toJournal bool) *slog.Logger {
	o := &slog.HandlerOptions{Level: f.Level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		secondStamp := toJournal && !f.JSON && len(groups) == 0 && a.Key == slog.TimeKey
		if secondStamp || isNoError(a) {
			return slog.Attr{}
		}
		return a
	}}
	format := func(w io.Writer) slog.Handler {
		if f.JSON {
			return slog.NewJSONHandler(w, o)
		}
		return slog.NewTextHandler(w, o)
	}
	if toJournal {
		return slog.New(NewHandler(w, format))
	}
	return slog.New(format(w))
}

// isNoError is true of a nil error. Shown as err=<nil>, it would be found by a search for errors.
func isNoError(a slog.Attr) bool {
	return (a.Key == "err" || a.Key == "error") && a.Value.Any() == nil
}
