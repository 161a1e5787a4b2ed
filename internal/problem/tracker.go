package problem

import (
	"cmp"
	"maps"
	"time"
)

// Excuse says what, other than a fault, may have caused a problem.
type Excuse int

// The excuses.
const (
	// NoExcuse has the problem reported at once.
	NoExcuse Excuse = iota
	// Routine means that the problem is part of an ordinary start, restart or move.
	Routine
	// Working means that work is seen to go on which explains the problem, such as a server's start.
	Working
	// Progress means that such work has advanced since the last check, so [Grace.Routine] begins again.
	Progress
)

// Found is a problem as a check finds it, before its grace is applied. The zero value is none.
type Found struct {
	Problem
	Excuse Excuse
	// Symptom is the code whose grace applies, if the problem is shown as the explanation of that one.
	Symptom Code
}

// Grace is how long the problem may go unreported.
func (f Found) Grace() Grace {
	if f.Excuse == NoExcuse {
		return Grace{}
	}
	return cmp.Or(f.Symptom, f.Code).Row().Grace
}

// Timer measures how long something has been wrong without a break. The zero value is stopped.
type Timer struct {
	runs, working bool
	since         time.Duration
	// The time that no work explains is unexplained, plus all since changedAt unless work goes on.
	unexplained, changedAt time.Duration
	reported               Severity // the worst that a [Tracker] has reported since the start
}

// Observe returns the timer after another check that has found something wrong.
func (t Timer) Observe(now time.Duration, why Excuse) Timer {
	if !t.runs {
		t = Timer{runs: true, since: now, changedAt: now}
	}
	if why == Progress {
		t.unexplained, t.changedAt = 0, now
	}
	if working := why >= Working; working != t.working {
		t.unexplained, t.changedAt, t.working = t.unexplainedAt(now), now, working
	}
	return t
}

func (t Timer) unexplainedAt(now time.Duration) time.Duration {
	if t.working {
		return t.unexplained
	}
	return t.unexplained + now - t.changedAt
}

// Since says when the timer started, if it runs.
func (t Timer) Since() (since time.Duration, runs bool) { return t.since, t.runs }

// Exceeds reports whether a grace is used up.
func (t Timer) Exceeds(now time.Duration, g Grace) bool {
	switch {
	case g == Grace{}:
		return true
	case !t.runs:
		return false
	}
	return now >= t.since+max(g.Longest, g.Routine) || t.unexplainedAt(now) >= g.Routine
}

// Tracker decides when a problem is reported. It has a timer for each topic, such as a database's
// writes. The timer keeps running when the cause changes, so a series of excuses doesn't hide a fault.
// A problem ends with the first check that doesn't find it.
//
// The zero value is ready. A copy is not affected by later observations.
type Tracker struct{ timers map[string]Timer }

// Observe takes the result of a check of one topic. It is zero if all is well.
func (t *Tracker) Observe(now time.Duration, topic string, f Found) {
	var is Timer
	if !f.IsZero() {
		is = t.timers[topic].Observe(now, f.Excuse)
		if is.Exceeds(now, f.Grace()) {
			is.reported = max(is.reported, f.Code.Row().Severity)
		}
	}
	if is == t.timers[topic] {
		return
	}
	timers := map[string]Timer{topic: is}
	for other, timer := range t.timers {
		if other != topic && timer.runs {
			timers[other] = timer
		}
	}
	t.timers = timers
}

// Timer returns a topic's timer.
func (t Tracker) Timer(topic string) Timer { return t.timers[topic] }

// Reports says whether a topic's problem is reported. It may be newer than the last observation.
// A later excuse doesn't take a report back.
func (t Tracker) Reports(now time.Duration, topic string, f Found) bool {
	timer := t.timers[topic]
	return !f.IsZero() && (timer.reported >= f.Code.Row().Severity || timer.Exceeds(now, f.Grace()))
}

// ObserveAll takes the complete result of a check in which each problem is a topic of its own, with
// the excuse [Routine]. It ends all other topics.
func (t *Tracker) ObserveAll(now time.Duration, all []Problem) {
	timers := map[string]Timer{}
	for _, p := range all {
		if p.Code.Row().Grace != (Grace{}) {
			timers[p.topic()] = t.timers[p.topic()].Observe(now, Routine)
		}
	}
	if !maps.Equal(timers, t.timers) {
		t.timers = timers
	}
}

// Reported returns those problems of [Tracker.ObserveAll] whose grace is used up.
func (t Tracker) Reported(now time.Duration, all []Problem) (out []Problem) {
	for _, p := range all {
		if t.Reports(now, p.topic(), Found{Problem: p, Excuse: Routine}) {
			out = append(out, p)
		}
	}
	return out
}

// topic leaves out the words, which may change while a problem lasts.
func (p Problem) topic() string {
	return string(p.Code) + "\x00" + p.Group + "\x00" + p.Node + "\x00" + p.Device
}
