package clients

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// SampleEvery is the interval between two samples.
const SampleEvery = 2 * time.Second

// loginSegments is more than any login sends, even with TLS and several rounds of authentication.
const loginSegments = 24

// Connection is a TCP connection at the server's port, as the kernel shows it.
type Connection struct {
	Local, Remote netip.AddrPort
	// Segments counts those with data that the client has sent.
	Segments uint32
}

type ends struct{ local, remote netip.AddrPort }

func (c Connection) ends() ends     { return ends{c.Local, c.Remote} }
func (c Connection) origin() origin { return origin{c.Remote.Addr(), c.Local} }

// Sample has the connections at all of the node's addresses.
type Sample struct {
	Open []Connection
	// Closed are those that have ended since the previous sample.
	Closed []Connection
}

// Activity says which clients were seen in one sample.
type Activity struct {
	// LoggedIn are those that have a session, or have had one. Busy are those that have sent a request.
	LoggedIn, Busy Sources
}

// Sources says whether some clients run on a member of the group, and whether some run elsewhere.
type Sources struct {
	Members bool `json:"members,omitempty"`
	Others  bool `json:"others,omitempty"`
}

// Any reports whether there is a client at all.
func (s Sources) Any() bool { return s.Members || s.Others }

// session is an open connection that is known to have logged in.
type session struct {
	dbstate.ClientSession
	since    time.Duration
	segments uint32
}

// isAnonymous reports whether the server has yet to show the session's account.
func (s *session) isAnonymous() bool { return s.User == "" && !s.Exempt }

// Tracker follows the clients of one primary, from its promotion on. Instants are above 0.
type Tracker struct {
	// Members are the addresses of the cluster's own nodes. The caller may change them.
	Members []netip.Addr

	beganAt  time.Duration
	entries  []netip.Addr
	roster   roster
	sessions map[ends]*session
	// shown has the sessions that the server has listed since the previous sample, by the client's port.
	shown map[uint16][]dbstate.ClientSession
	brief briefState
}

// NewTracker follows the clients at the entries: the group's VIPs, and its node port's private
// addresses. The inherited clients stay listed for an hour, even if this server refuses them.
func NewTracker(now time.Duration, entries []netip.Addr, inherited []dbstate.Client) *Tracker {
	t := &Tracker{beganAt: now, entries: entries, roster: roster{}, shown: map[uint16][]dbstate.ClientSession{}}
	for _, c := range inherited {
		if c.RoutedByGroup, c.Terms = false, ""; slices.Contains(entries, c.Local.Addr()) {
			t.roster.find(now, c).listUntil(now + memoryTime)
		}
	}
	return t
}

// List returns at most [Limit] clients, in a stable order.
func (t *Tracker) List(now time.Duration) []dbstate.Client { return t.roster.list(now) }

func (t *Tracker) isAtEntry(c Connection) bool { return slices.Contains(t.entries, c.Local.Addr()) }

func (t *Tracker) isMember(a netip.Addr) bool {
	return slices.Contains(t.Members, a) || slices.Contains(t.entries, a)
}

// NeedsCensus reports whether the server must be asked about a sample. On an idle primary it
// needn't, except for the counters that the first clients are compared with.
func (t *Tracker) NeedsCensus(now time.Duration, s Sample) bool {
	return now-t.beganAt <= 2*ReturnTime || isRecent(t.brief.seenAt, now, memoryTime) ||
		len(t.countBrief(t.unknown(s.Closed))) > 0 ||
		slices.ContainsFunc(s.Open, func(c Connection) bool {
			known := t.sessions[c.ends()]
			return t.isAtEntry(c) && c.Segments > 0 && (known == nil || known.isAnonymous())
		})
}

func (t *Tracker) unknown(all []Connection) []Connection {
	return slices.DeleteFunc(slices.Clone(all), func(c Connection) bool { return t.sessions[c.ends()] != nil })
}

// Observe takes a sample, and the census that was taken after it, or nil.
func (t *Tracker) Observe(now time.Duration, s Sample, census *dbstate.Census) (a Activity) {
	var listed []dbstate.ClientSession
	if census != nil {
		listed = census.Sessions
	}
	t.remember(listed)
	ports := map[uint16]int{}
	for _, c := range slices.Concat(s.Open, s.Closed) {
		ports[c.Remote.Port()]++
	}
	var unexplained []Connection
	open, logins := map[ends]*session{}, map[string]int64{}
	for i, c := range slices.Concat(s.Open, s.Closed) {
		known, isOpen := t.sessions[c.ends()], i < len(s.Open)
		is := t.identify(now, c, known, ports[c.Remote.Port()] == 1)
		switch {
		case is == nil && !isOpen:
			unexplained = append(unexplained, c)
			continue
		case is == nil:
			continue
		case isOpen:
			open[c.ends()] = is
		}
		if known == nil {
			logins[is.Database]++
		}
		if t.isAtEntry(c) && !is.Exempt {
			t.recordSession(now, is, known == nil, isOpen)
			t.mark(&a, c.Remote.Addr(), c.Segments != is.segments)
		}
		is.segments = c.Segments
	}
	t.sessions = open
	clear(t.shown)
	t.remember(listed) // the kernel may show the newest of them only in the next sample
	for _, o := range t.judgeBrief(now, unexplained, logins, census) {
		t.mark(&a, o.addr, true)
	}
	t.roster.forgetOld(now)
	return a
}

func (t *Tracker) mark(a *Activity, from netip.Addr, busy bool) {
	if t.isMember(from) {
		a.LoggedIn.Members, a.Busy.Members = true, a.Busy.Members || busy
	} else {
		a.LoggedIn.Others, a.Busy.Others = true, a.Busy.Others || busy
	}
}

func (t *Tracker) remember(sessions []dbstate.ClientSession) {
	for _, s := range sessions {
		same := t.shown[s.Port]
		isSame := func(other dbstate.ClientSession) bool { return other.Addr == s.Addr && other.Name == s.Name }
		t.shown[s.Port] = append(slices.DeleteFunc(same, isSame), s)
	}
}

// identify returns the session of a connection, or nil if no login is proved. A server may show a
// host name instead of the address. The port alone then decides, if no other connection has it.
func (t *Tracker) identify(now time.Duration, c Connection, known *session, portIsUnique bool) *session {
	if known != nil && !known.isAnonymous() {
		return known
	}
	same := t.shown[c.Remote.Port()]
	i := slices.IndexFunc(same, func(s dbstate.ClientSession) bool { return s.Addr == c.Remote.Addr() })
	if i < 0 && portIsUnique && len(same) == 1 && !same[0].Addr.IsValid() {
		i = 0
	}
	if known == nil {
		if c.Segments == 0 || i < 0 && c.Segments <= loginSegments {
			return nil
		}
		known = &session{since: now}
	}
	if i >= 0 {
		known.ClientSession = same[i]
	}
	known.Addr, known.Local = c.Remote.Addr(), c.Local
	return known
}

func (t *Tracker) recordSession(now time.Duration, s *session, isNew, isOpen bool) {
	r := t.roster.find(now, s.Client)
	if isNew || r.visits[0] == 0 {
		r.addVisit(now)
	}
	if isNew && !isOpen && !s.isAnonymous() {
		if !isRecent(r.caughtAt, now, searchAgainAfter) {
			t.brief.searchPause, t.brief.searches = 0, 0
		}
		r.caughtAt = now
	}
	if now-s.since >= stayTime {
		r.listUntil(now + lingerTime)
	}
}
