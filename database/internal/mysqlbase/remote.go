package mysqlbase

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// hardLogin is how long a login at another server takes whose connection is kept for the next use.
	hardLogin = 300 * time.Millisecond
	// dialTime ends the wait for a machine that is off. A login that has begun gets [loginTime].
	dialTime = 5 * time.Second
	// mostOrphans is how many logins at other servers go on after their callers have given up.
	mostOrphans = 3
)

// remotes are connections to other servers that are needed again at once, or were hard to get
// because those are slow or full.
type remotes struct {
	mu      sync.Mutex
	parked  map[string]*link // one for each address, user and password
	orphans int
}

func (r *remotes) take(key string) *link {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.parked[key]
	delete(r.parked, key)
	return l
}

func (r *remotes) park(key string, l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.parked[key] != nil || r.parked == nil || !l.alive() {
		l.close()
		return
	}
	r.parked[key], l.idleSince = l, time.Now()
}

// closeIdle closes those that nobody has used for so long.
func (r *remotes) closeIdle(age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, l := range r.parked {
		if time.Since(l.idleSince) >= age {
			l.close()
			delete(r.parked, key)
		}
	}
}

// orphan counts the logins that nobody waits for, and reports whether they are few enough.
func (r *remotes) orphan(n int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans += n
	return r.orphans <= mostOrphans
}

// reach connects to another node's server. A login that is slower than ctx allows goes on, and the
// next call gets its connection.
func (h *Host) reach(ctx context.Context, peer dbstate.Peer, config *mysql.Config) (*Session, error) {
	key := fmt.Sprint(config.Addr, " ", config.User, " ", config.Passwd)
	keep := func(l *link) { h.remotes.park(key, l) }
	if l := h.remotes.take(key); l != nil {
		brief, cancel := Soon(ctx, dialTime)
		defer cancel()
		if l.conn.PingContext(brief) == nil {
			return &Session{Conn: l.conn, link: l, park: keep}, nil
		}
		l.close()
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var c Session
	var err error
	ended := make(chan struct{})
	patient, cancel := Soon(h.kept.lifetime, loginTime)
	h.kept.start(func() {
		defer close(ended)
		defer cancel()
		var hard bool
		if c.link, hard, err = h.knock(patient, ctx, peer, config); err == nil {
			c.Conn, c.park, c.link.hard = c.link.conn, keep, hard
		}
	})
	select {
	case <-ended:
		if err != nil {
			return nil, err
		}
		return &c, nil
	case <-ctx.Done():
	}
	if !h.remotes.orphan(+1) {
		cancel()
	}
	h.kept.start(func() {
		defer h.remotes.orphan(-1)
		if <-ended; err == nil {
			c.Close()
		}
	})
	return nil, context.Cause(ctx)
}

const (
	// knocks is how often a full server's node is asked for room for one login. Clients may be faster.
	knocks = 10
	// knockTime is how long a login is repeated at a full server, where a place may get free.
	knockTime = 5 * time.Second
)

// knock logs in, and asks the node of a full server for room while the caller waits.
func (h *Host) knock(ctx, caller context.Context, peer dbstate.Peer, config *mysql.Config) (l *link, hard bool, err error) {
	config.Timeout = dialTime
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		return poll.Redial(ctx, func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		})
	}
	began := time.Now()
	for tries, asks := 0, true; ; tries++ {
		l, err = h.connect(ctx, config)
		locked := Is(err, errLockedMariaDB) || Is(err, errLockedMySQL) // until the primary lets this member in
		if locked && time.Since(began) < knockTime && sleep.For(caller, 100*time.Millisecond) {
			continue
		}
		if !IsFull(err) || caller.Err() != nil || time.Since(began) > knockTime {
			return l, tries > 0 || time.Since(began) > hardLogin, err
		}
		if asks = asks && tries < knocks && h.accounts.AskForRoom(caller, peer.Address) == nil; !asks {
			sleep.For(ctx, refusalPause/2)
		}
	}
}

// SqueezeReceiverIn has a replica's receiver connect at once after its source has made room, if
// that was full. It would try again only in a second, and clients are faster. Stop and start are the
// statements for the receiver alone: with its applier running, a replica keeps what it has received.
func (h *Host) SqueezeReceiverIn(ctx context.Context, c *Session, status map[string]string, stop, start string) error {
	if status["last_io_errno"] != strconv.Itoa(errTooManyConnections) {
		return nil
	}
	if err := c.Exec(ctx, stop); err != nil {
		return err
	}
	unasked := h.accounts.AskForRoom(ctx, Source(status))
	starting, cancel := Soon(context.WithoutCancel(ctx), time.Second) // also for a caller that has given up
	defer cancel()
	err := c.Exec(starting, start)
	if unasked != nil {
		sleep.For(ctx, time.Second)
	}
	return err
}
