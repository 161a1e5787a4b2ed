package fence

import (
	"context"
	"log/slog"
	"time"
)

// These are the results of a power command without an error.
const stepAccepted, stepAcknowledged = "accepted", "acknowledged"

// logStep logs a step at debug level, unless it is a power command that the device has accepted.
func (r *runner) logStep(s Step) {
	level, text := slog.LevelDebug, "fence step"
	if s.What == stepAccepted || s.What == stepAcknowledged {
		level, text = slog.LevelInfo, "powering "+string(s.Action)+" "+r.shot.Target
	}
	r.log.Log(context.Background(), level, text, "level", s.Level, "device", s.Device, "action", string(s.Action), "result", s.What, "took", s.Took.Round(time.Millisecond))
}

// failedLevel is what distinguishes one failure of a level from the next.
type failedLevel struct {
	boot  string
	epoch uint64
	cause Cause
}

// logFailure logs that a level has failed. A takeover retries its fence until that succeeds, so the
// same failure is repeated only at debug level.
func (r *runner) logFailure(cause Cause, severity slog.Level, text string, args ...any) {
	p, is := r.plan, failedLevel{r.shot.Boot, r.shot.Epoch, cause}
	p.mu.Lock()
	if r.shot.Group != "" && p.logged[cause.Level] == is {
		severity = slog.LevelDebug
	}
	if p.logged == nil {
		p.logged = map[int]failedLevel{}
	}
	p.logged[cause.Level] = is
	p.mu.Unlock()
	r.log.Log(context.Background(), severity, text, args...)
}
