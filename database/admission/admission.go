// Package admission is the [database.Admission] of a real server. It decides how long a planned move
// waits for the logins that have begun, and how many places waiting clients may take. The kernel stops
// and queues their connections, and the keeper decides when.
package admission

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Port is the server's port at the group's addresses. With places it asks how many TCP connections the
// server may have.
type Port interface {
	// Suspend makes new connections to the VIPs wait, and may refuse those to the node port.
	Suspend(nodePort bool) error
	Newcomers() []Newcomer
	Resume(places func(context.Context) (int, error)) error
	Prepare(ctx context.Context, places func(context.Context) (int, error))
}

// Newcomer is a connection to a VIP that has sent no more than a login and a few requests.
type Newcomer struct {
	Remote netip.AddrPort
	Silent time.Duration // since the client last sent data
	Idle   time.Duration // since either end did
}

// Server is a part of [database.Probe].
type Server interface {
	Sessions(ctx context.Context) ([]dbstate.Session, error)
	Places(ctx context.Context) (int, error)
}

// Control stops one group's new connections.
type Control struct {
	port   Port
	server Server
	log    *slog.Logger
}

// New returns a control. Without a server it judges logins by their connections alone, and can only suspend.
func New(port Port, server Server, log *slog.Logger) Control { return Control{port, server, log} }

const (
	// loginTime is how long a suspension waits for logins. The other clients go on working meanwhile.
	loginTime = 2 * time.Second
	loginPoll = 5 * time.Millisecond
	// thinkTime is how long a new client may take to send its next request.
	thinkTime = 250 * time.Millisecond
	// replyTime is how long one of its first requests may run.
	replyTime = time.Second
)

// Suspend implements [database.Admission].
func (c Control) Suspend(ctx context.Context) {
	c.suspend(false)
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	for c.isLoggingIn(ctx) && sleep.For(ctx, loginPoll) {
	}
}

// isLoggingIn reports whether a client is in the middle of its login, or of its first requests. A port
// check that keeps its connection open counts only while that is new.
func (c Control) isLoggingIn(ctx context.Context) bool {
	newcomers := c.newcomers()
	if thinks := slices.ContainsFunc(newcomers, isActive); thinks || len(newcomers) == 0 || c.server == nil {
		return thinks
	}
	sessions, err := c.server.Sessions(ctx)
	return slices.ContainsFunc(c.newcomers(), func(n Newcomer) bool { // a login may have ended meanwhile
		i := slices.IndexFunc(sessions, func(s dbstate.Session) bool { return s.Port == n.Remote.Port() })
		return isActive(n) || err == nil && (i < 0 || sessions[i].Running && n.Silent < replyTime)
	})
}

// newcomers leaves out those that only receive, as a dump does.
func (c Control) newcomers() []Newcomer {
	return slices.DeleteFunc(c.port.Newcomers(), func(n Newcomer) bool { return n.Silent >= loginTime })
}

func isActive(n Newcomer) bool { return n.Idle < thinkTime }

// Close implements [database.Admission].
func (c Control) Close() { c.suspend(true) }

func (c Control) suspend(nodePort bool) {
	if err := c.port.Suspend(nodePort); err != nil {
		c.log.Warn("could not make new connections wait; the server may refuse their logins", "error", err)
	}
}

// Resume implements [database.Admission].
func (c Control) Resume() {
	if err := c.port.Resume(c.places); err != nil {
		c.log.Warn("clients that waited to connect may need another second", "error", err)
	}
}

// standbyTime is how long the clients of a new primary stay in the queue while it has no standby.
const standbyTime = 2 * time.Second

// Prepare implements [database.Admission].
func (c Control) Prepare(ctx context.Context, lacksStandby func() bool) {
	end := time.Now().Add(standbyTime)
	c.port.Prepare(ctx, func(ctx context.Context) (int, error) {
		for lacksStandby() && time.Now().Before(end) {
			if !sleep.For(ctx, loginPoll) {
				return 0, context.Cause(ctx)
			}
		}
		return c.places(ctx)
	})
}

// sparePlaces are for solevip's own next sessions, and for those that the server still counts just after it
// has closed them.
const sparePlaces = 4

func (c Control) places(ctx context.Context) (int, error) {
	places, err := c.server.Places(ctx)
	return places - min(sparePlaces, places/4), err
}
