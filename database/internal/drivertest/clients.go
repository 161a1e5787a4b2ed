package drivertest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/dbstate"
)

// Dial connects from a client's address.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// ClientSubject is a running server that admits the user "app" over TCP, and no user "intruder".
type ClientSubject struct {
	Probe    database.Probe
	Server   netip.AddrPort
	Database string
	// Query logs in, runs a query, and returns the function that logs out.
	Query func(ctx context.Context, dial Dial, user string) (logOut func(), err error)
}

// QuerySQL does the work of [ClientSubject.Query] for MariaDB and MySQL.
func QuerySQL(ctx context.Context, connector driver.Connector) (logOut func(), err error) {
	pool := sql.OpenDB(connector)
	if _, err := pool.ExecContext(ctx, "DO 1"); err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	return func() { pool.Close() }, nil
}

// clientBench feeds a tracker from a real server and the kernel, without the pauses between samples.
type clientBench struct {
	ClientSubject
	t       *testing.T
	sockets clientwatch.Sockets
	tracker *clients.Tracker
	now     time.Duration
}

func dialFrom(addr netip.Addr) Dial {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: addr.AsSlice()}}).DialContext
}

func (b *clientBench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// sample first waits until the kernel has reported the end of so many connections.
func (b *clientBench) sample(closed int) clients.Activity {
	var all clients.Sample
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		s, err := b.sockets.Sample()
		b.must(err)
		if all.Open, all.Closed = s.Open, append(all.Closed, s.Closed...); len(all.Closed) >= closed {
			break
		} else if time.Now().After(end) {
			b.t.Fatalf("the kernel reported %d of %d closed connections", len(all.Closed), closed)
		}
	}
	census, err := b.Probe.Census(b.t.Context(), true)
	b.must(err)
	b.now += clients.SampleEvery
	return b.tracker.Observe(b.now, all, &census)
}

func (b *clientBench) visit(from netip.Addr, user string) error {
	logOut, err := b.Query(b.t.Context(), dialFrom(from), user)
	if err == nil {
		logOut()
	}
	return err
}

// search lists the sessions while a client connects again and again.
func (b *clientBench) search(from netip.Addr) {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	var visiting sync.WaitGroup
	visits := 0
	visiting.Go(func() {
		for ; ctx.Err() == nil && b.visit(from, "app") == nil; visits++ {
			time.Sleep(50 * time.Millisecond)
		}
	})
	for ctx.Err() == nil {
		if census, err := b.Probe.Census(b.t.Context(), false); err != nil || b.tracker.Catch(census.Sessions) {
			break
		}
	}
	cancel()
	visiting.Wait()
	b.t.Logf("the search took %d visits", visits)
	b.sample(min(visits, 100))
}

// ListsClients requires that a client that stays, and one that connects for each request, are listed
// with their account. A port check, a refused login and a single visit must not be.
func ListsClients(t *testing.T, s ClientSubject) {
	from := func(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }
	stays, brief, checks, refused, visitor := from(2), from(3), from(4), from(5), from(6)
	entries := []netip.Addr{s.Server.Addr()}
	sockets, err := clientwatch.OpenSockets(s.Server.Port(), entries)
	b := &clientBench{ClientSubject: s, t: t, sockets: sockets, tracker: clients.NewTracker(1, entries, nil)}
	b.must(err)
	defer sockets.Close()
	checkPort := func() {
		conn, err := dialFrom(checks)(t.Context(), "tcp", s.Server.String())
		b.must(err)
		conn.Close()
	}
	for range 10 {
		checkPort()
		if b.visit(refused, "intruder") == nil {
			t.Fatal("the server admits an unknown user")
		}
		if a := b.sample(2); a.LoggedIn.Any() {
			t.Fatalf("a port check or a refused login counts as a client: %+v", a)
		}
	}
	b.must(b.visit(visitor, "app"))
	logOut, err := s.Query(t.Context(), dialFrom(stays), "app")
	b.must(err)
	defer logOut()
	b.sample(1)
	for range 10 {
		checkPort()
		b.must(b.visit(brief, "app"))
		if a := b.sample(2); !a.Busy.Others {
			t.Fatalf("a client that connects for one request is not seen: %+v", a)
		}
	}
	t.Logf("from the counters alone: %+v", b.tracker.List(b.now))
	b.search(brief)
	for range 10 {
		b.must(b.visit(brief, "app"))
		b.sample(1)
	}
	got := b.tracker.List(b.now)
	want := []dbstate.Client{
		{Addr: stays, Local: s.Server, User: "app", Database: s.Database},
		{Addr: brief, Local: s.Server, User: "app", Database: s.Database},
	}
	if !slices.Equal(got, want) {
		t.Errorf("the list is %+v, want %+v", got, want)
	}
	if a := b.sample(0); a.Busy.Any() || !a.LoggedIn.Others {
		t.Errorf("with one idle session: %+v", a)
	}
}
