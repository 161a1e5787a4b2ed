package daemon

import "time"

// nextTimer is when the first of the group's timers is due.
func (g *group) nextTimer() time.Duration {
	at := min(g.wake, g.bursts.Next(), g.begins)
	for _, r := range g.routers {
		at = min(at, r.wake)
	}
	return at
}

// reschedule must be called after any timer of a group was set.
func (r *roster) reschedule(g *group) { r.timers.Set(&g.timer, g.nextTimer()) }
