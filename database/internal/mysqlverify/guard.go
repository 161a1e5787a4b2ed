package mysqlverify

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	// watchEvery is how long a read runs between two searches for sessions that wait. A client waits
	// for a read about that long at most.
	watchEvery = 100 * time.Millisecond
	// killTime is how long a cancelled statement gets to end, before its connection is closed.
	killTime = time.Second
	// guardTime limits one statement of the guard.
	guardTime = 2 * time.Second
	// waitMemory is the longest gap between two process lists across which a wait counts as the same.
	waitMemory = 2 * time.Second
	// A wait that was seen oldWait before a read began is most likely for another session. The read then
	// goes on for up to doubtTime.
	oldWait, doubtTime = time.Second, 2 * time.Second
)

// guard interrupts the pool's statements, over a connection of its own. A read holds a metadata
// lock, and all clients of the table queue up behind a DDL statement that waits for that lock.
type guard struct {
	pool *pool
	turn chan struct{} // the lock for the fields below
	c    *session      // nil while the pool has no connections

	listedAt time.Time
	waits    map[string]wait // by session
}

// wait is a session that was seen waiting for a lock that a read may hold.
type wait struct {
	statement string
	seenAt    time.Time // for the first time
	beganBy   time.Time // its statement
}

func newGuard(p *pool) *guard { return &guard{pool: p, turn: make(chan struct{}, 1)} }

// use runs a function with the guard's connection.
func (g *guard) use(ctx context.Context, do func() error) (err error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if g.c != nil && (g.c.broken || !g.c.Alive()) {
		g.c.Close()
		g.c = nil
	}
	if g.c == nil {
		if g.c, err = g.pool.logIn(ctx, true); err != nil {
			return err
		}
	}
	return do()
}

// connect comes before a read, because a server that is full by then would refuse the guard.
func (g *guard) connect(ctx context.Context) error { return g.use(ctx, func() error { return nil }) }

func (g *guard) disconnect() {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.c != nil {
		g.c.Close()
		g.c = nil
	}
}

// watch interrupts a session's statement when ctx ends. One that yields is also interrupted when
// another session waits. If that fails, watch calls abort. The caller calls finish when the statement
// has ended, and learns whether a KILL was sent.
func (g *guard) watch(ctx context.Context, id string, yields bool, abort func()) (finish func() (killed bool)) {
	began, ended, result := time.Now(), make(chan struct{}), make(chan bool)
	go func() {
		killed := g.awaitReason(ctx, began, yields, ended)
		if killed && g.interrupt(id, ended) != nil {
			abort()
		}
		result <- killed
	}()
	return func() bool {
		close(ended)
		return <-result
	}
}

// awaitReason returns true when a statement must be interrupted, and false when it has ended.
func (g *guard) awaitReason(ctx context.Context, began time.Time, yields bool, ended <-chan struct{}) bool {
	for {
		var due <-chan time.Time
		if yields {
			due = time.After(watchEvery)
		}
		select {
		case <-ended:
			return false
		case <-ctx.Done():
			return true
		case <-due:
			if blocks, err := g.mayBlock(ctx, began); blocks || err != nil {
				return true
			}
		}
	}
}

// interrupt repeats the KILL until the statement ends, because the statement may not have begun yet.
func (g *guard) interrupt(id string, ended <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(context.Background(), killTime)
	defer cancel()
	for {
		if err := g.use(ctx, func() (err error) {
			select {
			case <-ended: // perhaps with the server, and the next one uses the number again
			default:
				_, err = g.c.send(ctx, "KILL QUERY "+id)
			}
			return err
		}); err != nil {
			return err
		}
		select {
		case <-ended:
			return nil
		case <-ctx.Done():
			return errors.New("the statement has not ended")
		case <-time.After(watchEvery):
		}
	}
}

// mayBlock reports whether a session may be waiting for a read that began at a time.
func (g *guard) mayBlock(ctx context.Context, began time.Time) (blocks bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), guardTime) // the KILL needs the connection
	defer cancel()
	err = g.use(ctx, func() error {
		if time.Since(g.listedAt) > watchEvery/2 {
			sessions, err := g.c.send(ctx, "SHOW PROCESSLIST")
			if err != nil {
				return err
			}
			g.noteWaits(time.Now(), sessions)
		}
		blocks = g.suspectsRead(time.Now(), began)
		return nil
	})
	return blocks, err
}

// suspectsRead has to guess, because the server doesn't show for whom a session waits. Without the
// exception for old waits, one client that is stuck would end every read.
func (g *guard) suspectsRead(now, began time.Time) bool {
	for _, w := range g.waits {
		if began.Sub(w.seenAt) < oldWait || w.beganBy.After(began) || now.Sub(began) > doubtTime {
			return true
		}
	}
	return false
}

func (g *guard) noteWaits(now time.Time, sessions []row) {
	before := g.waits
	if now.Sub(g.listedAt) > waitMemory {
		before = nil
	}
	g.waits, g.listedAt = map[string]wait{}, now
	for _, s := range sessions {
		if !awaitsTable(s["state"]) || strings.Contains(s["info"], tag) {
			continue
		}
		// The time is in whole seconds, and may be rounded up.
		w := wait{s["state"] + s["info"], now, now.Add(time.Duration(1-s.number("time")) * time.Second)}
		if old := before[s["id"]]; old.statement == w.statement {
			w.seenAt = old.seenAt
		}
		g.waits[s["id"]] = w
	}
}

// tag marks the statements that read a table. Nobody gives way to them.
const tag = "/* solevip verify */"

// awaitsTable reports whether a session's state is a wait that a read can cause.
func awaitsTable(state string) bool {
	return strings.HasPrefix(state, "Waiting for table") || state == "Waiting for schema metadata lock"
}
