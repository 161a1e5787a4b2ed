package hold

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/network/screen"
)

const (
	// maxStopTime is how long a request is stopped at most.
	maxStopTime = time.Second
	// The intervals between complete censuses: while the standby is behind, and at other times.
	censusEveryBehind, censusEveryIdle = time.Second, 10 * time.Second
	// maxSampleAge is how long after the last sample new connections are still stopped.
	maxSampleAge = 2 * time.Second
	// maxStoppedRequests bounds the memory. Further requests are dropped, and their clients send
	// them again.
	maxStoppedRequests = 4096
)

// Census says who is connected to the server. Its sessions were listed before its connections, and
// after all requests that the [Screen] knows had arrived.
type Census struct {
	Sessions []dbstate.Session
	// Connections are valid only if Complete is set.
	Connections []screen.Connection
	Complete    bool
	Members     []netip.Addr
}

// Screen decides which connections a hold spares, and when a stopped request may reach the server.
// The zero value is ready. Each step calls Note, then [Machine.Step], then Rules, and then Due.
//
// A poll can't see a commit that is cancelled just after it began to wait. So a request that may be
// a cancel is stopped while any statement may commit, until the standby has confirmed something new
// or the replies are held.
//
// A member must be able to log in during a hold, but its address doesn't distinguish it from an
// application on its machine. So every login goes on, one request at a time, until the server says
// who it is.
type Screen struct {
	stopped         []stoppedRequest
	exempt          []netip.AddrPort
	loggingIn       []netip.AddrPort // by this step's census
	census          *Census          // of this step, or nil
	sampledAt       time.Duration    // when the last sample arrived
	censusAt        time.Duration    // of the last complete census; 0 if another is needed at once
	holdsAll        bool             // all replies are held
	holdsAllSince   time.Duration
	enforcedVerdict Verdict // the guard follows it since the last step
	standbyIsSilent bool    // so any request of a new connection may be a cancel
	disabled        bool    // no hold can begin

	// clients are the open connections that have been a client's during this hold. PostgreSQL stops
	// listing a session well before it closes the socket, which may still have a held reply.
	clients map[netip.AddrPort]bool
}

// stoppedRequest is a request that the guard keeps from the server for now.
type stoppedRequest struct {
	screen.Request
	stoppedAt       time.Duration
	sampled         bool   // a sample was taken since, so awaitedPosition is set
	awaitedPosition uint64 // the standby must confirm it before the request may pass
	confirmed       bool
}

// Add takes requests that the guard has stopped. Call it only before a poll begins.
func (sc *Screen) Add(now time.Duration, requests ...screen.Request) {
	for _, r := range requests {
		repeats := func(s stoppedRequest) bool { return s.From == r.From && s.Sequence == r.Sequence }
		if len(sc.stopped) < maxStoppedRequests && !slices.ContainsFunc(sc.stopped, repeats) {
			sc.stopped = append(sc.stopped, stoppedRequest{Request: r, stoppedAt: now})
		}
	}
}

// NeedsCensus reports whether the next sample should have one, and whether that should be complete.
func (sc *Screen) NeedsCensus(now time.Duration, m *Machine) (sessions, connections bool) {
	age := now - sc.censusAt
	due := sc.censusAt == 0 || age >= censusEveryIdle || age >= censusEveryBehind && m.NeedsBacklog(now)
	connections = sc.holdsAll || due && !sc.disabled
	return connections || len(sc.stopped) > 0, connections
}

// Hurries reports whether the next poll should come at once.
func (sc *Screen) Hurries() bool {
	return len(sc.stopped) > 0 || sc.holdsAll && sc.sampledAt <= sc.holdsAllSince
}

// Note takes a sample, which may be nil. While a request may cancel a commit, whatever the standby
// owes counts as a client's commit. So Note sets [Sample.Client] then.
func (sc *Screen) Note(now time.Duration, s *Sample) {
	if sc.census, sc.loggingIn = nil, nil; s == nil {
		return
	}
	if sc.census, sc.sampledAt = s.Census, now; s.Census != nil {
		sc.recordCensus(now, s.Began)
	}
	for i := range sc.stopped {
		r := &sc.stopped[i]
		if !r.sampled {
			r.sampled, r.awaitedPosition = true, max(s.Written, s.Confirmed+1)
		}
		r.confirmed = s.Confirmed >= r.awaitedPosition || !s.Waits
		s.Client = s.Client || s.Waiting && sc.mayCancelCommit(*r)
	}
}

// recordCensus works out which connections are exempt from a hold, are logging in, or belong to
// clients.
func (sc *Screen) recordCensus(now, began time.Duration) {
	c, candidates := sc.census, slices.Clone(sc.exempt)
	for _, r := range sc.stopped {
		candidates = append(candidates, r.From)
	}
	roleOf := c.classifyConnections()
	var own []netip.AddrPort
	wasClient, clients := sc.clients, map[netip.AddrPort]bool{}
	if c.Complete {
		sc.censusAt, sc.clients, candidates = now, clients, candidates[len(sc.exempt):]
	}
	for _, conn := range c.Connections {
		switch candidates = append(candidates, conn.From); {
		case conn.Own:
			own = append(own, conn.From)
		case !sc.holdsAll:
		case wasClient[conn.From] || roleOf(conn.From) == roleClient:
			clients[conn.From] = true
		// Before the hold, a login could have ended and sent a statement since the list was made.
		case began >= sc.holdsAllSince && roleOf(conn.From) == roleLoggingIn:
			sc.loggingIn = append(sc.loggingIn, conn.From)
		}
	}
	exempt := slices.DeleteFunc(candidates, func(a netip.AddrPort) bool { return roleOf(a) != roleExempt })
	sc.exempt = slices.Compact(slices.SortedFunc(slices.Values(append(exempt, own...)), netip.AddrPort.Compare))
}

// connectionRole decides how a hold treats a connection.
type connectionRole int

const (
	roleClient connectionRole = iota
	roleLoggingIn
	roleExempt
)

// classifyConnections returns a function that gives a connection's role. In doubt it is a client,
// unless it comes from a member: a standby that is held could never end the hold.
func (c *Census) classifyConnections() func(netip.AddrPort) connectionRole {
	byPort := map[uint16][]dbstate.Session{}
	for _, s := range c.Sessions {
		byPort[s.Port] = append(byPort[s.Port], s)
	}
	return func(from netip.AddrPort) connectionRole {
		var exempts, isClient bool
		for _, s := range byPort[from.Port()] {
			if !s.Addr.IsValid() || s.Addr == from.Addr() {
				exempts, isClient = exempts || s.Exempt, isClient || !s.Exempt
			}
		}
		switch member := slices.Contains(c.Members, from.Addr()); {
		case exempts && (!isClient || member):
			return roleExempt
		case isClient || len(byPort[0]) > 0 && !member:
			return roleClient
		}
		return roleLoggingIn
	}
}

// mayCancelCommit reports whether a request may cancel a commit that the standby won't get.
func (sc *Screen) mayCancelCommit(r stoppedRequest) bool {
	mayBeCancel := r.Cancel || sc.standbyIsSilent && !slices.Contains(sc.exempt, r.From)
	if r.confirmed || !mayBeCancel {
		return false
	}
	return sc.census == nil || slices.ContainsFunc(sc.census.Sessions, func(s dbstate.Session) bool {
		return s.Writes && !s.Exempt && (r.Cancel || s.Port != r.From.Port())
	})
}

// NeedsCommit reports whether a request waits for the standby to confirm something new.
func (sc *Screen) NeedsCommit() bool {
	return slices.ContainsFunc(sc.stopped, func(r stoppedRequest) bool { return r.sampled && sc.mayCancelCommit(r) })
}

// Rules returns what the guard must enforce before it follows the verdict. The argument kernelHolds
// says that the kernel has started a hold by itself.
func (sc *Screen) Rules(now time.Duration, m *Machine, v Verdict, kernelHolds bool) screen.Rules {
	heldAll := sc.holdsAll
	if sc.holdsAll = v == Held || kernelHolds; sc.holdsAll && !heldAll {
		sc.holdsAllSince, sc.clients = now, nil
	}
	sc.standbyIsSilent = m.standbyIsSilent(now) && now-sc.sampledAt < maxSampleAge
	if sc.disabled = v == NoStandby && !kernelHolds; sc.disabled {
		sc.exempt, sc.censusAt = nil, 0
		return screen.Rules{}
	}
	holds := v.Holds() && sc.enforcedVerdict.Holds() // these rules come first, so the hold must be an earlier step's
	r := screen.Rules{
		Cancels: true, NewConnections: sc.standbyIsSilent && !holds, Logins: sc.holdsAll, Exempt: sc.exempt,
	}
	if sc.holdsAll {
		r.LoggingIn = sc.loggingIn
	}
	return r
}

// Due removes and returns the requests that may pass, given the verdict that the guard now follows.
func (sc *Screen) Due(now time.Duration, v Verdict) (due []screen.Request) {
	sc.enforcedVerdict = v
	roleOf := func(netip.AddrPort) connectionRole { return roleClient }
	if sc.census != nil && len(sc.stopped) > 0 {
		roleOf = sc.census.classifyConnections()
	}
	sc.stopped = slices.DeleteFunc(sc.stopped, func(r stoppedRequest) bool {
		harmless := v != Confirmed || !sc.mayCancelCommit(r)
		undecided := sc.holdsAll && sc.census == nil && !r.Cancel // it may be a member's login
		if now-r.stoppedAt < maxStopTime && (!harmless || undecided) {
			return false
		}
		r.Login = roleOf(r.From) != roleClient
		due = append(due, r.Request)
		return true
	})
	return due
}
