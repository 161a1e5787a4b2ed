package failback

import (
	"time"

	"github.com/solevip/solevip/daemon/internal/workwait"
)

// askEvery is how often a failback that waits for running work asks the servers again.
const askEvery = 3 * time.Second

// workState is a failback's wait for running work, such as a backup.
type workState struct {
	wait   workwait.Wait
	why    string // "" unless the last request was put off
	askAt  time.Duration
	isOver bool
}

// FoundWork notes that a request was put off for running work. That is no failure, so nothing backs
// off. describe gets the time that is left, and returns the obstacle.
func (t *Timer) FoundWork(now time.Duration, describe func(left time.Duration) string) {
	w := &t.work
	left := w.wait.Extend(now)
	w.why, w.askAt, w.isOver = describe(left), now+min(left, askEvery), left == 0
}

// AwaitsWork reports whether the last request was put off for running work.
func (t *Timer) AwaitsWork() bool { return t.work.why != "" && !t.work.isOver }

// CutsWorkOff reports whether the next request goes ahead despite running work, because the wait for it
// has just reached its limit.
func (t *Timer) CutsWorkOff() bool { return t.work.why != "" && t.work.isOver }

// holdForWork delays a failback that is due until the servers are asked again.
func (t *Timer) holdForWork(now time.Duration, p Plan) Plan {
	if p.Why == "" && t.AwaitsWork() {
		p.Why, p.Move = t.work.why, p.Move && now >= t.work.askAt
	}
	return p
}
