package database

import "time"

// waitResolution is the unit of [Report.OldestWait]. A healthy partner answers well within it.
const waitResolution = time.Second

// waitWatch estimates from looks how long commits have waited for the partner. Commits are
// acknowledged in the order of the log, so the heartbeat waits as long as any of them. The keeper's
// lock guards it.
type waitWatch struct {
	unheard time.Duration // since when commits wait and no replica answers; no heartbeat begins then
	waited  time.Duration // as of the last look
}

// note takes a look, and how long the heartbeat under way has taken.
func (w *waitWatch) note(now time.Duration, s State, heartbeat time.Duration) {
	waiting := s.Waits && s.Waiting > 0
	since(&w.unheard, now, waiting && len(s.Answering) == 0)
	switch {
	case !waiting:
		w.waited = 0
	case w.unheard != 0:
		w.waited = max(heartbeat, now-w.unheard)
	default:
		w.waited = heartbeat
	}
}

// oldestWait is [Report.OldestWait]. The holder's polls are exact, but only hold_answers has them
// made, and they single out the commits of clients. It is called with the lock.
func (k *Keeper) oldestWait() time.Duration {
	waited := k.waits.waited
	if h := k.holder; h != nil {
		waited = max(time.Duration(h.clientWaited.Load()), min(waited, time.Duration(h.owed.Load())))
	}
	return waited.Truncate(waitResolution)
}
