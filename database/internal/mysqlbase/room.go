package mysqlbase

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/internal/host/sleep"
)

// The server checks max_connections only at a login. So solevip raises it for a moment, by as little
// as a login of its own or of a member needs, and puts it back. No client's session is ended.

const (
	errTooManyConnections = 1040
	// mostRoom is how far the limit is raised at most. A client may take a place first, and keep it.
	mostRoom = 64
	// roomLasts is longer than a replica pauses between two attempts to connect.
	roomLasts = 1500 * time.Millisecond
)

// IsFull reports whether a server has refused a login because its connections are used up.
func IsFull(err error) bool { return Is(err, errTooManyConnections) }

// raise is a limit that was raised in one incarnation of the server.
type raise struct {
	from, to int
	process  string
}

// covers reports whether a limit is solevip's, and none that an administrator has set since.
func (r raise) covers(limit int, process string) bool {
	return r.process == process && r.from < limit && limit <= r.to
}

// room is what has to be put back.
type room struct {
	mu      sync.Mutex
	raised  raise
	until   time.Time
	pending bool // a task will put it back
}

func (h *Host) raised() raise {
	if r, found := h.socket().readNote(); found {
		return r
	}
	h.room.mu.Lock()
	defer h.room.mu.Unlock()
	return h.room.raised
}

func (h *Host) noteRaised(r raise) {
	h.room.mu.Lock()
	h.room.raised, h.room.until = r, time.Now().Add(roomLasts)
	h.room.mu.Unlock()
	// Without the note, only a daemon that is killed in this moment leaves the limit raised.
	_ = h.socket().writeNote(r)
}

// operatorsLimit is max_connections without what solevip has added for the moment.
func (h *Host) operatorsLimit(limit int) int {
	if r := h.raised(); r.covers(limit, fmt.Sprint(h.Find())) {
		return r.from
	}
	return limit
}

// squeezeIn repeats a login as administrator with a limit that is higher by one each time. So an
// ordinary client finds no place: the server has one more for administrators.
func (h *Host) squeezeIn(ctx context.Context, widen bool, logIn func() error) error {
	for {
		err := logIn()
		if !IsFull(err) || !widen {
			return err
		}
		brief, cancel := Soon(ctx, time.Second)
		failed := h.widen(brief, func(limit int) int { return limit + 1 })
		if cancel(); failed != nil {
			return err
		}
	}
}

// MakeRoom lets a member log in, or its replica, whose account gets no administrator's place.
func (h *Host) MakeRoom(ctx context.Context) error {
	row, err := Once(ctx, h.Watch, "SHOW GLOBAL STATUS LIKE 'Threads_connected'")
	if err != nil {
		return err
	}
	used, _ := strconv.Atoi(row["value"])
	return h.widen(ctx, func(limit int) int { return max(limit, used+1) })
}

var errNoRoom = errors.New("solevip has already raised max_connections as far as it may")

func (h *Host) widen(ctx context.Context, to func(limit int) int) error {
	return h.withLimit(ctx, func(c *Session, limit int) error {
		r := raise{h.operatorsLimit(limit), to(limit), fmt.Sprint(h.Find())}
		switch {
		case r.to == r.from:
			return nil
		case r.to > r.from+mostRoom:
			return errNoRoom
		}
		h.noteRaised(r)
		h.putBackSoon()
		return c.Exec(ctx, "SET GLOBAL max_connections = ?", r.to)
	})
}

// withLimit runs a function with a connection and max_connections. The lane lets one run at a time.
func (h *Host) withLimit(ctx context.Context, do func(*Session, int) error) error {
	c, err := h.take(ctx, h.lanes.quick, false)
	if err != nil {
		return err
	}
	defer c.Close()
	row, err := c.Row(ctx, "SELECT @@global.max_connections AS n")
	if err != nil {
		return err
	}
	limit, _ := strconv.Atoi(row["n"])
	return do(c, limit)
}

// putBackSoon puts the limit back when nobody has needed the room for a moment. If that fails, the
// next check calls it again.
func (h *Host) putBackSoon() {
	h.room.mu.Lock()
	defer h.room.mu.Unlock()
	if h.room.pending {
		return
	}
	h.room.pending = true
	h.kept.start(func() {
		for left := roomLasts; left > 0 && h.kept.lifetime.Err() == nil; {
			sleep.For(h.kept.lifetime, left)
			h.room.mu.Lock()
			left = time.Until(h.room.until)
			h.room.pending = left > 0
			h.room.mu.Unlock()
		}
		h.putBack(h.kept.lifetime)
	})
}

func (h *Host) putBack(ctx context.Context) {
	if h.raised() == (raise{}) || h.Gone() {
		return
	}
	ctx, cancel := Soon(ctx, time.Second)
	defer cancel()
	err := h.withLimit(ctx, func(c *Session, limit int) error {
		if was := h.operatorsLimit(limit); was != limit {
			if err := c.Exec(ctx, "SET GLOBAL max_connections = ?", was); err != nil {
				return err
			}
		}
		h.noteRaised(raise{})
		return nil
	})
	if err != nil {
		h.o.Log.Debug("max_connections not restored yet", "err", err)
	}
}

// leavePlaces has a full server free our places one by one, a little after this process has closed
// its connections. Otherwise clients with an administrator's rights would take them all before the
// next daemon asks, and without one connection it can make no room.
func (h *Host) leavePlaces() {
	h.mu.Lock()
	full := time.Since(h.fullAt) < warningLasts
	h.mu.Unlock()
	if !full {
		return
	}
	ctx, cancel := Soon(context.Background(), 50*time.Millisecond)
	defer cancel()
	var sent sync.WaitGroup
	defer sent.Wait()
	for i, c := range h.kept.takeIdle() {
		sent.Go(func() {
			defer c.close()
			// The server notices only after 5 s that the client of a SLEEP is gone.
			_, _ = c.conn.ExecContext(ctx, "DO SLEEP(?)", 0.75*float64(i+1))
		})
	}
}

// Relay listens on a socket for a program that logs in as administrator, and passes its connections
// to the server. A full server gets room for each, as for solevip's own logins. mariadb-backup needs
// that: it logs in up to three times, and some refusals make it fail only when all data are sent.
// The server takes this process for the client, so only it and the server's user may reach the path.
func (h *Host) Relay(ctx context.Context, path string) (end func(), err error) {
	on, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			client, err := on.Accept()
			if err != nil {
				return
			}
			all.Go(func() { h.relay(ctx, client) })
		}
	})
	return func() { on.Close(); cancel(); all.Wait() }, nil
}

// relay hangs up when the server can't be reached, and passes a last refusal on. The program reports both.
func (h *Host) relay(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { client.Close() })
	var server net.Conn
	var greeting []byte
	err := h.squeezeIn(ctx, true, func() (err error) {
		server, greeting, err = h.greeted(ctx)
		return err
	})
	if _, failed := client.Write(greeting); err != nil || failed != nil {
		return
	}
	var answers sync.WaitGroup
	defer answers.Wait()
	defer cancel()
	answers.Go(func() { defer cancel(); _, _ = io.Copy(client, server) })
	_, _ = io.Copy(server, client)
}

// greeted connects until ctx ends, and reads the server's first packet, which may be a refusal.
func (h *Host) greeted(ctx context.Context) (net.Conn, []byte, error) {
	server, err := h.socket().dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { server.Close() })
	if err := h.meet(server); err != nil {
		return nil, nil, err
	}
	head := make([]byte, 4) // three bytes of length, and the packet's number
	if _, err := io.ReadFull(server, head); err != nil {
		return nil, nil, err
	}
	body := make([]byte, binary.LittleEndian.Uint32(head)&0xffffff)
	if _, err := io.ReadFull(server, body); err != nil {
		return nil, nil, err
	}
	if len(body) >= 3 && body[0] == errorPacket {
		err = &mysql.MySQLError{Number: binary.LittleEndian.Uint16(body[1:])}
	}
	return server, append(head, body...), err
}
