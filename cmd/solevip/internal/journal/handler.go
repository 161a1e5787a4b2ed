package journal

import (
	"context"
	"io"
	"log/slog"
)

// NewHandler gives each record the priority of its level. format makes a handler for a writer, and
// w must be safe for concurrent use.
func NewHandler(w io.Writer, format func(io.Writer) slog.Handler) slog.Handler {
	h := handler{}
	for _, p := range []Priority{Error, Warning, Info, Debug} {
		h[p] = format(p.Writer(w))
	}
	return h
}

// handler has the same format once for each priority.
type handler map[Priority]slog.Handler

func priorityOf(level slog.Level) Priority {
	switch {
	case level >= slog.LevelError:
		return Error
	case level >= slog.LevelWarn:
		return Warning
	case level >= slog.LevelInfo:
		return Info
	}
	return Debug
}

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h[priorityOf(level)].Enabled(ctx, level)
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	return h[priorityOf(r.Level)].Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.derive(func(one slog.Handler) slog.Handler { return one.WithAttrs(attrs) })
}

func (h handler) WithGroup(name string) slog.Handler {
	return h.derive(func(one slog.Handler) slog.Handler { return one.WithGroup(name) })
}

func (h handler) derive(change func(slog.Handler) slog.Handler) handler {
	out := make(handler, len(h))
	for p, one := range h {
		out[p] = change(one)
	}
	return out
}
