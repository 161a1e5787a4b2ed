package sim

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	dbclients "github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/dbstate"
)

// An application, as the kernel and the server show it. The writes of the other clients leave no
// such trace.

// habit is how an application uses its database.
type habit int

const (
	noApplication habit = iota
	busyPool
	busyPerRequest
	idlePool // it connects only for a request, so it doesn't come back after a move
)

// reception is what a node does with the application's connections.
type reception int

const (
	admits reception = iota
	dropsPackets
	refusesLogins
)

// application belongs to one group's [Data].
type application struct {
	habit      habit
	receptions map[*Node]reception
	pooledAt   *Server // has the idle pool's connection
	dismissed  bool    // by an operator
	refusals   int64
}

var (
	applicationEntry = netip.MustParseAddrPort("192.0.2.100:3306")
	applicationAt    = netip.MustParseAddrPort("198.51.100.7:40000")
)

// watchApplication gives a keeper the real watcher of its clients.
func (d *statements) watchApplication() *clientwatch.Watcher {
	o := clientwatch.Options{
		Entries: []netip.Addr{applicationEntry.Addr()}, Log: slog.New(slog.DiscardHandler),
		Own:  func() []netip.Addr { return nil },
		Open: func() (clientwatch.Sockets, error) { return sockets{d}, nil },
		Save: func([]byte) error { return nil },
	}
	for _, n := range d.s.n.w.nodes {
		o.Nodes = append(o.Nodes, n.address)
	}
	return clientwatch.New(o)
}

func (s *Server) isReachable() bool {
	return s.works() && s.writable && s.n.answers(s.data.group) && s.data.app.receptions[s.n] != dropsPackets
}

// hasSession reports whether the application is logged in, and stays.
func (s *Server) hasSession() bool {
	app := &s.data.app
	stays := app.habit == busyPool || app.habit == idlePool && app.pooledAt == s
	return stays && s.isReachable() && app.receptions[s.n] == admits
}

// sockets is the kernel's view of a server's port.
type sockets struct{ *statements }

func (sockets) Close() error { return nil }

// Sample always has a port check and a member's probe, which no firewall stops.
func (k sockets) Sample() (dbclients.Sample, error) {
	var sample dbclients.Sample
	s, app, w := k.s, &k.s.data.app, k.s.n.w
	if err := k.p.wait(context.Background(), "kernel", s.data.group+" sockets", func(answer func()) {
		defer answer()
		from := func(addr netip.Addr, port uint16, segments uint32) dbclients.Connection {
			remote := netip.AddrPortFrom(addr, port)
			return dbclients.Connection{Local: applicationEntry, Remote: remote, Segments: segments}
		}
		sample.Closed = []dbclients.Connection{from(applicationAt.Addr().Next(), 1, 0), from(w.nodes[0].address, 2, 3)}
		app.refusals++
		switch {
		case s.hasSession() && app.habit == idlePool:
			sample.Open = append(sample.Open, from(applicationAt.Addr(), applicationAt.Port(), 3))
		case s.hasSession():
			requests := uint32(w.now / time.Second)
			sample.Open = append(sample.Open, from(applicationAt.Addr(), applicationAt.Port(), requests))
		case s.isReachable() && (app.habit == busyPool || app.habit == busyPerRequest):
			sample.Closed = append(sample.Closed, from(applicationAt.Addr(), 3, 4))
			if app.receptions[s.n] == refusesLogins {
				app.refusals++
			}
		}
	}); err != nil {
		return dbclients.Sample{}, err
	}
	return sample, nil
}

func (d *statements) Census(ctx context.Context, _ bool) (dbstate.Census, error) {
	var c dbstate.Census
	if err := d.now(ctx, "census", func() error {
		for _, r := range d.s.replicas() {
			replica := dbstate.Client{Addr: r.n.address}
			c.Sessions = append(c.Sessions, dbstate.ClientSession{Client: replica, Port: replicaPort, Exempt: true})
		}
		if c.Refusals = d.s.data.app.refusals; d.s.hasSession() {
			app := dbstate.Client{Addr: applicationAt.Addr(), User: "app"}
			c.Sessions = append(c.Sessions, dbstate.ClientSession{Client: app, Port: applicationAt.Port()})
		}
		return nil
	}); err != nil {
		return dbstate.Census{}, err
	}
	return c, nil
}
