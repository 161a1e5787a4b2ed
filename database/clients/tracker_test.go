package clients

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

var (
	vip, ownAddress = netip.MustParseAddrPort("10.0.0.100:5432"), netip.MustParseAddrPort("10.0.0.5:5432")
	app, member     = netip.MustParseAddr("10.1.0.7"), netip.MustParseAddr("10.0.0.6")
	shop            = dbstate.Client{Addr: app, Local: vip, User: "app", Database: "shop"}
	anonymous       = dbstate.Client{Addr: app, Local: vip}
)

// site is a server with its kernel.
type site struct {
	*Tracker
	now      time.Duration
	port     uint16
	sample   Sample
	census   dbstate.Census
	counts   func(dbstate.Client) dbstate.Client // by what the server counts logins; nil if it doesn't
	censuses int
	seen     Activity // in the last sample
}

func newSite(inherited ...dbstate.Client) *site {
	s := &site{now: time.Hour, Tracker: NewTracker(time.Hour-time.Minute, []netip.Addr{vip.Addr()}, inherited)}
	s.Members, s.census.Logins = []netip.Addr{ownAddress.Addr(), member}, map[dbstate.Client]int64{}
	return s
}

func (s *site) connect(c dbstate.Client, segments uint32) Connection {
	s.port++
	return Connection{Local: c.Local, Remote: netip.AddrPortFrom(c.Addr, s.port), Segments: segments}
}

func (s *site) countLogin(c dbstate.Client) {
	if s.counts != nil {
		s.census.Logins[s.counts(c)]++
	}
}

// logIn opens a session, and returns it as the server shows it.
func (s *site) logIn(c dbstate.Client) *dbstate.ClientSession {
	s.sample.Open = append(s.sample.Open, s.connect(c, 3))
	s.countLogin(c)
	c.Local = netip.AddrPort{}
	s.census.Sessions = append(s.census.Sessions, dbstate.ClientSession{Client: c, Port: s.port})
	return &s.census.Sessions[len(s.census.Sessions)-1]
}

func (s *site) logOutAll() {
	s.sample.Closed, s.sample.Open, s.census.Sessions = append(s.sample.Closed, s.sample.Open...), nil, nil
}

func (s *site) visit(c dbstate.Client) {
	s.sample.Closed = append(s.sample.Closed, s.connect(c, 4))
	s.countLogin(c)
}

// probe is solevip's own, from another member. No counter has it.
func (s *site) probe() {
	s.sample.Closed = append(s.sample.Closed, s.connect(dbstate.Client{Addr: member, Local: vip}, 4))
}

func (s *site) refuse(c dbstate.Client, segments uint32) {
	if s.sample.Closed = append(s.sample.Closed, s.connect(c, segments)); s.counts == nil {
		s.census.Refusals++
	}
}

// run calls each before every sample.
func (s *site) run(d time.Duration, each func()) {
	for range d / SampleEvery {
		each()
		s.now += SampleEvery
		var census *dbstate.Census
		if s.NeedsCensus(s.now, s.sample) {
			s.censuses++
			census = &dbstate.Census{Sessions: s.census.Sessions, Refusals: s.census.Refusals}
			census.Logins = tally{logins: s.census.Logins}.plus(tally{}).logins
		}
		s.seen, s.sample.Closed = s.Observe(s.now, s.sample, census), nil
	}
}

func (s *site) wait(d time.Duration) { s.run(d, func() {}) }

func (s *site) lists(t *testing.T, want ...dbstate.Client) {
	t.Helper()
	if got := s.List(s.now); !slices.Equal(got, want) {
		t.Errorf("the list is %+v, want %+v", got, want)
	}
}

func byDatabase(c dbstate.Client) dbstate.Client { return dbstate.Client{Database: c.Database} }
func byAccount(c dbstate.Client) dbstate.Client  { return dbstate.Client{Addr: c.Addr, User: c.User} }

func TestAClientIsListedWhileItStays(t *testing.T) {
	s := newSite()
	s.logIn(shop)
	s.wait(8 * time.Second)
	s.lists(t)
	s.wait(2 * time.Hour)
	s.lists(t, shop)
	if s.censuses != 1 || s.seen.Busy.Any() || !s.seen.LoggedIn.Others {
		t.Errorf("an idle session cost %d censuses, and is seen as %+v", s.censuses, s.seen)
	}
	if s.run(SampleEvery, func() { s.sample.Open[0].Segments++ }); !s.seen.Busy.Others {
		t.Error("a request is not seen")
	}
	s.logOutAll()
	s.wait(30 * time.Second)
	s.lists(t, shop)
	s.wait(time.Minute)
	s.lists(t)
}

func TestARegularVisitorIsListedForAnHour(t *testing.T) {
	s := newSite()
	for range regularVisits {
		s.lists(t)
		s.wait(10 * time.Minute)
		s.logIn(shop)
		s.wait(SampleEvery)
		s.logOutAll()
	}
	s.wait(59 * time.Minute)
	s.lists(t, shop)
	s.wait(2 * time.Minute)
	s.lists(t)
}

func TestOthersAreNoClients(t *testing.T) {
	direct := shop
	direct.Local = ownAddress
	for name, each := range map[string]func(*site){
		"a port check":                     func(s *site) { s.refuse(shop, 0) },
		"a check that sends one segment":   func(s *site) { s.refuse(shop, 1) },
		"a refused login":                  func(s *site) { s.refuse(shop, 6) },
		"a refused login beside a probe":   func(s *site) { s.refuse(shop, 6); s.probe() },
		"a member's probe":                 (*site).probe,
		"solevip's account":                func(s *site) { s.logIn(shop).Exempt = true },
		"a session at the node's address":  func(s *site) { s.logIn(direct) },
		"a request at the node's address":  func(s *site) { s.visit(direct) },
		"a connection that doesn't log in": func(s *site) { s.sample.Open = append(s.sample.Open, s.connect(shop, 2)) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, counts := range []func(dbstate.Client) dbstate.Client{nil, byDatabase} {
				s := newSite()
				s.counts = counts
				s.countLogin(shop)
				s.run(time.Minute, func() {
					if each(s); s.seen.LoggedIn.Any() {
						t.Fatalf("it is seen as %+v", s.seen)
					}
				})
				s.lists(t)
			}
		})
	}
}

func TestProbesAndPortChecksCostNoCensus(t *testing.T) {
	s := newSite()
	s.run(time.Minute, func() { s.refuse(shop, 0); s.probe() })
	if s.censuses > 0 || s.BeginSearch(s.now) {
		t.Errorf("%d censuses, or a search", s.censuses)
	}
}

func TestABriefClientGetsWhatTheCountersKnow(t *testing.T) {
	for name, row := range map[string]struct {
		counts func(dbstate.Client) dbstate.Client
		want   dbstate.Client
	}{
		"only refusals": {nil, anonymous},
		"by database":   {byDatabase, dbstate.Client{Addr: app, Local: vip, Database: "shop"}},
		"by account":    {byAccount, dbstate.Client{Addr: app, Local: vip, User: "app"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite()
			s.counts = row.counts
			each := func() { s.visit(shop); s.probe(); s.refuse(dbstate.Client{Addr: app.Next(), Local: vip}, 0) }
			s.run(20*time.Second, each)
			s.lists(t, row.want)

			if !s.BeginSearch(s.now) {
				t.Error("there is no search")
			}
			s.logIn(shop)
			if !s.Catch(s.census.Sessions) {
				t.Error("the search goes on")
			}
			s.logOutAll()
			s.run(20*time.Second, each)
			s.lists(t, shop)
			if s.BeginSearch(s.now) {
				t.Error("a known client is searched for")
			}
		})
	}
}

func TestTheFirstBriefClientAfterAMoveIsSeen(t *testing.T) {
	s := newSite()
	s.Tracker = NewTracker(s.now, []netip.Addr{vip.Addr()}, nil)
	s.wait(ReturnTime)
	if s.run(SampleEvery, func() { s.visit(shop) }); !s.seen.LoggedIn.Others {
		t.Errorf("it is seen as %+v", s.seen)
	}
}

func TestSearchesInVainBecomeRare(t *testing.T) {
	for _, logsIn := range []bool{false, true} {
		s, first, all := newSite(), 0, 0
		s.run(time.Hour, func() {
			if logsIn {
				s.visit(shop)
			} else {
				s.refuse(shop, 6)
			}
			if s.BeginSearch(s.now) {
				if all++; s.now < time.Hour+time.Minute {
					first++
				}
			}
		})
		if (first >= eagerSearches) != logsIn || all-first > 10 {
			t.Errorf("logs in: %v; %d searches in the first minute, and %d in the hour", logsIn, first, all)
		}
	}
}

func TestASessionWithAHostNameIsFoundByItsPort(t *testing.T) {
	s, named := newSite(), shop
	named.Name = "app.example"
	s.logIn(named).Addr = netip.Addr{}
	s.wait(time.Minute)
	s.lists(t, named)
}

func TestAConnectionWithManyRequestsHasLoggedIn(t *testing.T) {
	s := newSite() // behind the PROXY protocol, the server shows other addresses
	s.logIn(shop).Addr = app.Next()
	s.run(2*time.Minute, func() { s.sample.Open[0].Segments++ })
	s.lists(t, anonymous)
}

func TestInheritedClientsStayForAnHour(t *testing.T) {
	elsewhere := shop
	elsewhere.Local = ownAddress // the VIP has changed in a reload
	s := newSite(shop, elsewhere)
	s.wait(58 * time.Minute)
	s.lists(t, shop)
	s.wait(2 * time.Minute)
	s.lists(t)
}

func TestALongListKeepsEachAccount(t *testing.T) {
	s, c := newSite(), shop
	for range 4 * Limit {
		c.Addr = c.Addr.Next()
		s.logIn(c)
	}
	s.wait(20 * time.Second)
	c.User = "reports"
	s.logIn(c)
	s.wait(20 * time.Second)
	first := s.List(s.now)
	if len(first) != Limit || !slices.Contains(first, c) {
		t.Errorf("the list has %d clients, or lacks the new account", len(first))
	}
	s.wait(SampleEvery)
	s.lists(t, first...)
}
