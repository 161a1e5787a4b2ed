package alert

import (
	"log/slog"

	"github.com/solevip/solevip/internal/problem"
)

// UnreadyLog logs when a problem that keeps this node from taking over begins and ends. The zero
// value is ready.
type UnreadyLog struct {
	open  map[problem.Problem]string // the words of each cause
	count int                        // of the problems, which may be one for each group
}

// Update takes the node's reported problems, and reports whether those that bar a takeover have changed.
func (l *UnreadyLog) Update(self string, reported []problem.Problem, log *slog.Logger) (changed bool) {
	open, count := map[problem.Problem]string{}, 0
	for _, p := range reported {
		if !p.BarsTakeoverBy(self) {
			continue
		}
		count++
		key := problem.Problem{Code: p.Code, Device: p.Device, Remedy: p.Remedy, Command: p.Command}
		if l.open[key] == "" && open[key] == "" {
			log.Warn("a takeover by this node would fail", "code", p.Code, "reason", p.String())
			changed = true
		}
		open[key] = p.What
	}
	for key, what := range l.open {
		if open[key] == "" {
			log.Info("a problem that prevented a takeover has ended", "code", key.Code, "reason", what)
			changed = true
		}
	}
	changed = changed || count != l.count
	l.open, l.count = open, count
	return changed
}
