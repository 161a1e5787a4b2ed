package clients

import (
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// A brief connection has ended before the server was asked about it. The kernel shows its address,
// and whether it has sent data, which a plain port check doesn't. Only the server's counters show
// whether it has logged in. Its account is known if a search catches a later session of that address.

const (
	// loginAndRequest is the least number of segments of a client that has sent a request.
	loginAndRequest = 2
	// probesPerSample is how many brief connections of a member may be solevip's own, at one entry.
	probesPerSample = 2
	// For a client that is known to log in, eagerSearches need no pause. Otherwise the pause doubles
	// between these limits. Both begin again when a search finds a new account.
	eagerSearches                           = 15
	shortestSearchPause, longestSearchPause = 2 * SampleEvery, 10 * time.Minute
	// searchAgainAfter renews a caught account long before it is forgotten.
	searchAgainAfter = memoryTime / 3
)

// tally counts what has happened between two censuses.
type tally struct {
	brief    int64 // connections at the entries
	refusals int64 // that no other connection explains
	// logins are those that no session explains.
	logins map[dbstate.Client]int64
}

type briefState struct {
	seenAt   time.Duration
	counters *dbstate.Census // of the previous sample, or nil
	// previous is added to each tally, because a server counts a login before the connection ends.
	previous tally

	unnamed                 []origin // of the last sample's brief connections without a known account
	hasLoggedIn             bool     // one of them
	searchedAt, searchPause time.Duration
	searches                int // without a pause
}

// countBrief counts the connections that may have been a client's, by origin.
func (t *Tracker) countBrief(closed []Connection) map[origin]int64 {
	counts := map[origin]int64{}
	for _, c := range closed {
		if t.isAtEntry(c) && c.Segments >= loginAndRequest {
			counts[c.origin()]++
		}
	}
	maps.DeleteFunc(counts, func(o origin, n int64) bool { return t.isMember(o.addr) && n <= probesPerSample })
	return counts
}

// judgeBrief records the visits of the brief connections that have logged in, and returns their
// origins. Sessions counts the logins that the server has shown, by database.
func (t *Tracker) judgeBrief(
	now time.Duration, closed []Connection, sessions map[string]int64, census *dbstate.Census,
) (admitted []origin) {
	b, counts := &t.brief, t.countBrief(closed)
	if b.unnamed, b.hasLoggedIn = nil, false; len(counts) > 0 {
		b.seenAt = now
	}
	before, previous := b.counters, b.previous
	if b.counters, b.previous = census, (tally{}); census == nil || before == nil {
		return nil
	}
	b.previous = t.newTally(closed, counts, sessions, before, census)
	if len(counts) == 0 {
		return nil
	}
	sum, caught := b.previous.plus(previous), t.findCaught(now)
	for o := range counts {
		found := sum.findClients(o, len(census.Logins) > 0)
		if len(found) > 0 {
			admitted = append(admitted, o)
			found = append(found, caught[o]...)
		}
		for _, c := range found {
			t.roster.find(now, c).addVisit(now)
		}
		isFresh := func(c dbstate.Client) bool { return isRecent(t.roster[c].caughtAt, now, searchAgainAfter) }
		if !slices.ContainsFunc(caught[o], isFresh) {
			b.unnamed, b.hasLoggedIn = append(b.unnamed, o), b.hasLoggedIn || len(found) > 0
		}
	}
	return admitted
}

func (t *Tracker) findCaught(now time.Duration) map[origin][]dbstate.Client {
	caught := map[origin][]dbstate.Client{}
	for c, r := range t.roster {
		if isRecent(r.caughtAt, now, memoryTime) {
			caught[originOf(c)] = append(caught[originOf(c)], c)
		}
	}
	return caught
}

func (t *Tracker) newTally(
	closed []Connection, counts map[origin]int64, sessions map[string]int64, before, after *dbstate.Census,
) tally {
	out := tally{refusals: after.Refusals - before.Refusals, logins: map[dbstate.Client]int64{}}
	for c, n := range after.Logins {
		if n -= before.Logins[c]; c.User == "" {
			n -= sessions[c.Database]
		}
		out.logins[c] = n
	}
	for _, c := range closed {
		switch isMember := t.isMember(c.Remote.Addr()); {
		case counts[c.origin()] > 0 && c.Segments >= loginAndRequest:
			out.brief++
		case isMember && c.Segments >= loginAndRequest:
			// A probe is no refusal. Where logins are counted, it makes none, or its account is left out.
		default:
			out.refusals-- // a port check counts as a refusal, and any other connection may have been one
		}
	}
	return out
}

func (a tally) plus(b tally) tally {
	sum := tally{a.brief + b.brief, a.refusals + b.refusals, maps.Clone(a.logins)}
	for c, n := range b.logins {
		sum.logins[c] += n
	}
	return sum
}

// findClients returns what is known of the clients behind an origin's brief connections, or nothing
// if they have not logged in. Counters without addresses must account for most brief connections.
func (a tally) findClients(o origin, countsLogins bool) (found []dbstate.Client) {
	var logins int64
	var databases []string
	for c, n := range a.logins {
		switch {
		case c.Addr == o.addr && n > 0:
			c.Local = o.local
			found = append(found, c)
		case !c.Addr.IsValid():
			if logins += n; c.Database != "" && 2*n > a.brief {
				databases = append(databases, c.Database)
			}
		}
	}
	if len(found) > 0 || 2*a.refusals >= a.brief || countsLogins && 2*logins <= a.brief {
		return found
	}
	c := dbstate.Client{Addr: o.addr, Local: o.local}
	if len(databases) == 1 {
		c.Database = databases[0]
	}
	return []dbstate.Client{c}
}

// BeginSearch reports whether the caller should list the server's sessions in quick succession, and
// pass them to [Tracker.Catch].
func (t *Tracker) BeginSearch(now time.Duration) bool {
	b := &t.brief
	if b.hasLoggedIn && b.searches < eagerSearches {
		b.searchedAt = now
		b.searches++
		return true
	}
	if len(b.unnamed) == 0 || isRecent(b.searchedAt, now, max(b.searchPause, shortestSearchPause)) {
		return false
	}
	b.searchedAt, b.searchPause = now, min(max(2*b.searchPause, shortestSearchPause), longestSearchPause)
	return true
}

// Catch keeps the sessions for the next sample. It reports whether one may be what the search is for.
func (t *Tracker) Catch(sessions []dbstate.ClientSession) (caught bool) {
	for _, s := range sessions {
		isWanted := func(o origin) bool { return o.addr == s.Addr || !s.Addr.IsValid() }
		isNew := !slices.Contains(t.shown[s.Port], s)
		caught = caught || isNew && s.User != "" && !s.Exempt && slices.ContainsFunc(t.brief.unnamed, isWanted)
	}
	t.remember(sessions)
	return caught
}
