package hold

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/network/screen"
)

const (
	// patience is how long a request is stopped at most.
	patience = time.Second
	// The exempt connections are listed this often while the standby is behind, and otherwise.
	listBehind, listIdle = time.Second, 10 * time.Second
	// answerLasts is how long after the server's last answer new connections are still stopped.
	answerLasts = 2 * time.Second
	// mostStopped bounds the memory. The clients of further requests send them again.
	mostStopped = 4096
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
	stopped    []stopped
	exempt     []netip.AddrPort
	loggingIn  []netip.AddrPort // by this step's census
	census     *Census          // of this step, or nil
	answered   time.Duration    // the last sample's time
	listed     time.Duration    // the last complete census's time; 0 if another is needed at once
	blocks     bool             // all replies are held
	blocksFrom time.Duration
	followed   Verdict // by the guard, after the last step
	silent     bool    // any request of a new connection may be a cancel
	off        bool    // no hold can begin

	// clients are the open connections that have been a client's during this hold. PostgreSQL stops
	// listing a session well before it closes the socket, which may still have a held reply.
	clients map[netip.AddrPort]bool
}

type stopped struct {
	screen.Request
	at        time.Duration
	sampled   bool   // a sample was taken since, and proof is set
	proof     uint64 // the position that the standby must confirm
	confirmed bool
}

// Add takes requests that the guard has stopped. Call it only before a poll begins.
func (sc *Screen) Add(now time.Duration, requests ...screen.Request) {
	for _, r := range requests {
		repeats := func(s stopped) bool { return s.From == r.From && s.Sequence == r.Sequence }
		if len(sc.stopped) < mostStopped && !slices.ContainsFunc(sc.stopped, repeats) {
			sc.stopped = append(sc.stopped, stopped{Request: r, at: now})
		}
	}
}

// NeedsCensus reports whether the next sample should have one, and whether that should be complete.
func (sc *Screen) NeedsCensus(now time.Duration, m *Machine) (sessions, connections bool) {
	age := now - sc.listed
	due := sc.listed == 0 || age >= listIdle || age >= listBehind && m.NeedsBacklog(now)
	connections = sc.blocks || due && !sc.off
	return connections || len(sc.stopped) > 0, connections
}

// Hurries reports whether the next poll should come at once.
func (sc *Screen) Hurries() bool {
	return len(sc.stopped) > 0 || sc.blocks && sc.answered <= sc.blocksFrom
}

// Note takes a sample, which may be nil. While a request may cancel a commit, whatever the standby
// owes counts as a client's commit. So Note sets [Sample.Client] then.
func (sc *Screen) Note(now time.Duration, s *Sample) {
	if sc.census, sc.loggingIn = nil, nil; s == nil {
		return
	}
	if sc.census, sc.answered = s.Census, now; s.Census != nil {
		sc.noteCensus(now, s.Began)
	}
	for i := range sc.stopped {
		r := &sc.stopped[i]
		if !r.sampled {
			r.sampled, r.proof = true, max(s.Written, s.Confirmed+1)
		}
		r.confirmed = s.Confirmed >= r.proof || !s.Waits
		s.Client = s.Client || s.Waiting && sc.threatens(*r)
	}
}

func (sc *Screen) noteCensus(now, began time.Duration) {
	c, candidates := sc.census, slices.Clone(sc.exempt)
	for _, r := range sc.stopped {
		candidates = append(candidates, r.From)
	}
	roles := c.roles()
	var own []netip.AddrPort
	wasClient, clients := sc.clients, map[netip.AddrPort]bool{}
	if c.Complete {
		sc.listed, sc.clients, candidates = now, clients, candidates[len(sc.exempt):]
	}
	for _, conn := range c.Connections {
		switch candidates = append(candidates, conn.From); {
		case conn.Own:
			own = append(own, conn.From)
		case !sc.blocks:
		case wasClient[conn.From] || roles(conn.From) == client:
			clients[conn.From] = true
		// Before the hold, a login could have ended and sent a statement since the list was made.
		case began >= sc.blocksFrom && roles(conn.From) == loggingIn:
			sc.loggingIn = append(sc.loggingIn, conn.From)
		}
	}
	exempt := slices.DeleteFunc(candidates, func(a netip.AddrPort) bool { return roles(a) != exempted })
	sc.exempt = slices.Compact(slices.SortedFunc(slices.Values(append(exempt, own...)), netip.AddrPort.Compare))
}

type role int

const (
	client role = iota
	loggingIn
	exempted
)

// roles returns a function that says what a connection is. In doubt it is a client, unless it comes
// from a member: a standby that is held could never end the hold.
func (c *Census) roles() func(netip.AddrPort) role {
	byPort := map[uint16][]dbstate.Session{}
	for _, s := range c.Sessions {
		byPort[s.Port] = append(byPort[s.Port], s)
	}
	return func(from netip.AddrPort) role {
		var exempts, isClient bool
		for _, s := range byPort[from.Port()] {
			if !s.Addr.IsValid() || s.Addr == from.Addr() {
				exempts, isClient = exempts || s.Exempt, isClient || !s.Exempt
			}
		}
		switch member := slices.Contains(c.Members, from.Addr()); {
		case exempts && (!isClient || member):
			return exempted
		case isClient || len(byPort[0]) > 0 && !member:
			return client
		}
		return loggingIn
	}
}

// threatens reports whether a request may cancel a commit that the standby won't get.
func (sc *Screen) threatens(r stopped) bool {
	if r.confirmed || !r.Cancel && (!sc.silent || slices.Contains(sc.exempt, r.From)) {
		return false
	}
	return sc.census == nil || slices.ContainsFunc(sc.census.Sessions, func(s dbstate.Session) bool {
		return s.Writes && !s.Exempt && (r.Cancel || s.Port != r.From.Port())
	})
}

// NeedsCommit reports whether a request waits for the standby to confirm something new.
func (sc *Screen) NeedsCommit() bool {
	return slices.ContainsFunc(sc.stopped, func(r stopped) bool { return r.sampled && sc.threatens(r) })
}

// Rules returns what the guard must enforce before it follows the verdict. KernelHolds says that the
// kernel has started a hold by itself.
func (sc *Screen) Rules(now time.Duration, m *Machine, v Verdict, kernelHolds bool) screen.Rules {
	blocked := sc.blocks
	if sc.blocks = v == Held || kernelHolds; sc.blocks && !blocked {
		sc.blocksFrom, sc.clients = now, nil
	}
	sc.silent = m.standbySilent(now) && now-sc.answered < answerLasts
	if sc.off = v == NoStandby && !kernelHolds; sc.off {
		sc.exempt, sc.listed = nil, 0
		return screen.Rules{}
	}
	holds := v.Holds() && sc.followed.Holds() // these rules come first, so the hold must be an earlier step's
	r := screen.Rules{Cancels: true, NewConnections: sc.silent && !holds, Logins: sc.blocks, Exempt: sc.exempt}
	if sc.blocks {
		r.LoggingIn = sc.loggingIn
	}
	return r
}

// Due removes and returns the requests that may pass, given the verdict that the guard now follows.
func (sc *Screen) Due(now time.Duration, v Verdict) (due []screen.Request) {
	sc.followed = v
	roles := func(netip.AddrPort) role { return client }
	if sc.census != nil && len(sc.stopped) > 0 {
		roles = sc.census.roles()
	}
	sc.stopped = slices.DeleteFunc(sc.stopped, func(r stopped) bool {
		harmless := v != Confirmed || !sc.threatens(r)
		undecided := sc.blocks && sc.census == nil && !r.Cancel // it may be a member's login
		if now-r.at < patience && (!harmless || undecided) {
			return false
		}
		r.Login = roles(r.From) != client
		due = append(due, r.Request)
		return true
	})
	return due
}
