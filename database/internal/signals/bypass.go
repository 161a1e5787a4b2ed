package signals

import (
	"context"
	"maps"
	"slices"
)

// suspect is a session whose log may be off. Times are Unix milliseconds.
type suspect struct {
	Since   int64 `json:"since"`              // its log was on until then
	WroteAt int64 `json:"wrote_at,omitempty"` // when it was last found to have written
	// IsOff says that its log is known to be off. MariaDB doesn't show another session's variables, so
	// there a session may be a suspect only because it was busy when somebody sent the SET.
	IsOff bool `json:"is_off,omitempty"`
	// Seen is the number of its last statement that is accounted for. Its statements after Unlogged
	// have run since its log was found off, or since its counters were read. -1 means none yet.
	Seen     int64    `json:"seen,omitempty"`
	Unlogged int64    `json:"unlogged,omitempty"`
	Counters counters `json:"counters,omitzero"`
}

// detectBypass reports writes that may be in no log, and returns whether the server shows SETs.
func (r *reading) detectBypass(ctx context.Context) (seesSets bool, err error) {
	if r.w.IsMariaDB { // its tables may even be missing then
		if on, err := r.Rows(ctx, "SELECT 1 FROM DUAL WHERE @@performance_schema"); len(on) == 0 {
			return false, err
		}
	}
	fresh := r.baseline
	if r.next.At >= fresh.due || len(r.was.Suspects) > 0 { // before the SETs are read, so that it precedes later ones
		if fresh, err = r.readBaseline(ctx); err != nil {
			return false, err
		}
	}
	seen, err := r.readSets(ctx)
	if err != nil {
		return false, err
	}
	isEmptied := false
	if seen.isCrowded {
		if seen, isEmptied, err = r.emptyDigests(ctx, seen); err != nil {
			return false, err
		}
	}
	if r.next.Sets = seen.sets; isEmptied {
		r.next.Sets.Last, r.next.Sets.Logins = "", ""
	}
	if seen.isBlind && isEmptied { // the table has filled up since the last reading
		seen.isBlind = false
		r.report(&r.out.Bypassed, r.was.At)
	}
	// MySQL shows whose log is off, also if solevip's own SET was the last one.
	if isSet := seen.hasNews(r.was.Sets); isSet || len(r.was.Suspects) > 0 || r.isFirst && !r.w.IsMariaDB {
		if fresh, err = r.followSuspects(ctx, seen, isSet, fresh); err != nil {
			return false, err
		}
	}
	r.baseline = fresh
	return !seen.isBlind, nil
}

// followSuspects finds the suspects, and what they have done. It returns the next baseline.
func (r *reading) followSuspects(ctx context.Context, seen sighting, isSet bool, fresh baseline) (baseline, error) {
	sessions, err := r.readSuspects(ctx, seen.user, isSet || r.isFirst && !r.w.IsMariaDB)
	if err != nil {
		return fresh, err
	}
	// The counters come after the sessions, so they have the writes of those that are gone.
	hasWritten, now, err := r.mayHaveWritten(ctx)
	if err != nil {
		return fresh, err
	}
	hasWritten = hasWritten || seen.Logins != "" && seen.Logins != r.was.Sets.Logins
	hasDefined := r.baseline.writes == nil || now.definitions != r.baseline.definitions
	again, err := r.readSets(ctx)
	if err != nil {
		return fresh, err
	}
	isSettled := !again.hasNews(r.next.Sets) // no session has changed its log during this reading
	if isSet && hasWritten {
		r.report(&r.out.Bypassed, r.was.At-seen.longest)
	}
	r.next.Suspects = map[string]suspect{}
	var active []string
	for id, session := range sessions {
		s, isKnown := r.was.Suspects[id]
		if !session.hasCounters {
			session.counters = s.Counters
		}
		if isKnown && isSet && (hasWritten || s.WroteAt != 0 && session.isOn) {
			r.report(&r.out.Bypassed, s.Since)
		}
		hasLogged := isKnown && !isSet && isSettled && session.counters.Logged > s.Counters.Logged
		if session.isOn || hasLogged {
			continue
		}
		writes, isEvident := false, session.counters.Rows != s.Counters.Rows || session.hasDefinedAfter(s.Seen)
		if isKnown {
			writes = isEvident || r.writesAgain(s, session, hasWritten, hasDefined)
		} else {
			s, writes = r.newSuspect(session, hasWritten)
		}
		if writes {
			r.report(&r.out.Bypassed, s.Since)
		}
		if writes && (isEvident || s.IsOff || session.isOff) {
			s.WroteAt, active = r.next.At, append(active, id)
		}
		r.next.Suspects[id] = r.advance(s, session, isSet || !isKnown, isSettled)
	}
	for id, s := range r.was.Suspects {
		if _, remains := sessions[id]; !remains && (hasWritten || s.WroteAt != 0) { // it may have committed last
			r.report(&r.out.Bypassed, s.Since)
		}
	}
	r.chooseLoader()
	if isSettled {
		r.proveBypass(ctx, sessions, active)
	}
	if isSet && isSettled && len(r.next.Suspects) == 0 { // all writes up to now are accounted for
		return now, nil
	}
	return fresh, nil
}

// newSuspect also reports whether the session may have written since it was last beyond suspicion.
func (r *reading) newSuspect(session *session, hasWritten bool) (s suspect, writes bool) {
	s.Since = r.was.At
	if !session.isOff && session.counters.Logged > 0 { // most likely it is an application's
		return s, false
	}
	return s, session.isWriting() || hasWritten && session.hasWrittenAfter(session.lastSet(), false)
}

// writesAgain reports whether a suspect may have written or committed since the last reading, although
// that isn't evident.
func (r *reading) writesAgain(s suspect, session *session, hasWritten, hasDefined bool) bool {
	isActive, hasHistory := session.wasActiveWithin(r.next.At-r.was.At), len(session.statements) > 0
	switch {
	case s.WroteAt != 0 && hasHistory && session.hasWrittenAfter(s.Seen, true):
		return true
	case !s.IsOff: // its reads may look like writes, but its counters show every row
		return hasDefined && isActive && (!hasHistory || session.hasWrittenAfter(s.Seen, false))
	case hasHistory:
		return session.isWriting() || hasWritten && session.hasWrittenAfter(s.Seen, false)
	}
	return isActive && (hasWritten || s.WroteAt != 0)
}

// advance records what this reading has shown of a suspect.
func (r *reading) advance(s suspect, session *session, isSet, isSettled bool) suspect {
	s.IsOff = session.isOff || s.IsOff && !isSet
	switch {
	case session.hasCounters && session.counters.Logged == 0: // FLUSH STATUS resets them
		s.Unlogged = session.last(func(st statement) bool { return st.instrument == "statement/sql/flush" })
	case !isSettled || r.w.IsMariaDB && !session.hasCounters,
		session.counters.Logged != s.Counters.Logged && !session.isOff:
		s.Unlogged = -1
	case session.isOff && session.lastSet() > 0:
		s.Unlogged = session.lastSet()
	case isSet || s.Unlogged < 0:
		s.Unlogged = session.lastBegun()
	}
	s.Seen, s.Counters = session.lastEnded(), session.counters
	return s
}

func (r *reading) chooseLoader() {
	for _, id := range slices.Sorted(maps.Keys(r.next.Suspects)) {
		if r.next.At-r.next.Suspects[id].WroteAt < loaderRests {
			r.out.Loader = id
			return
		}
	}
}
