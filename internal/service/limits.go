package service

import "time"

const (
	// DefaultTimeout limits a start or a stop unless something else does. It is systemd's, too.
	DefaultTimeout = 90 * time.Second
	// KillReserve is the end of a unit's time to stop, in which its processes are killed.
	KillReserve = 10 * time.Second
)

// Limits are the times for a start and for a stop.
type Limits struct {
	Start time.Duration `json:"start,omitempty"`
	Stop  time.Duration `json:"stop,omitempty"`
}

// Limits are the time-outs in force. An item's own replaces a shorter default, and is extended so
// that nothing is killed or cancelled before it has run out.
func (s Spec) Limits() Limits {
	l := Limits{s.Timing.Start, s.Timing.Stop}
	if s.Timing.ExtendStart && s.Own.Start > l.Start {
		l.Start = s.Own.Start + KillReserve
	}
	if s.Timing.ExtendStop && s.Own.Stop > l.Stop {
		l.Stop = s.Own.Stop + KillReserve
	}
	return l
}

// Beyond is how much longer the list may take than another one.
func (l List) Beyond(other List) Limits {
	return Limits{max(0, l.StartTime()-other.StartTime()), max(0, l.StopTime()-other.StopTime())}
}
