package db_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

const (
	// clients write through the virtual address, each on a connection that it keeps.
	clients = 20
	// visitors connect anew for each write, and give up early: they notice first that it goes on.
	visitors = 2
	// strays write past the virtual address, as an application does whose configuration names a
	// server.
	strays = 2
	// pause is a client's, between two writes.
	pause = 25 * time.Millisecond
	// visitorPause follows a visitor's acknowledged write. Without it, their logins take all spare
	// processor time. After an error they try again as soon as other clients do.
	visitorPause = 4 * pause
	// refusalsPerLogin is how many refused writes a stray sends on one connection.
	refusalsPerLogin = 8
	// easedPause lets one applier keep up on a disk that takes 8 ms for a sync.
	easedPause = 25 * pause
	// crowdedPause is between two connections of a visitor who eases off, or in production. Each
	// takes it several logins there, and PostgreSQL starts a process for every one.
	crowdedPause = 500 * time.Millisecond
)

// load is what all clients do, and what they remember.
type load struct {
	stop    context.CancelFunc
	done    sync.WaitGroup
	last    atomic.Int64 // numbers clients
	eased   atomic.Bool  // clients rest for easedPause
	pooled  atomic.Int64 // counts the writes that were acknowledged through PgBouncer
	mu      sync.Mutex
	acks    []ack
	doubts  []int64             // rows whose write was sent, and got no answer
	read    map[int64]time.Time // when a row was read first
	sights  []sight
	refused map[string]int // errors that clients got, by their text
}

// ack is a write that a client was told is committed.
type ack struct {
	id        int64
	server    string
	past      bool // the virtual address
	sent, got time.Time
}

// client is where one writes to, and how patient it is.
type client struct {
	db     *sql.DB
	past   bool
	each   bool // a connection for each write
	pooled bool // through PgBouncer, so each transaction may reach another server
	server string
	dial   time.Duration
	answer time.Duration
	login  time.Duration // for a connection with its login; 0 is no limit
	pause  time.Duration // after a write or an error; the usual one unless given
	// absence is between a connection that ended well and the next one.
	absence time.Duration
}

// now is the time without Go's monotonic reading, as the lab's judge has it.
func now() time.Time { return time.Now().Round(0) }

// easeOff has the clients write less from some time on, until its result is called. On a slow
// machine they outrun an applier, and solevip rightly accepts no partner that falls behind.
func (b *bed) easeOff(after time.Duration) (resume func()) {
	l := b.load
	if l == nil {
		return func() {}
	}
	was := make(chan bool, 1)
	timer := time.AfterFunc(after, func() { was <- l.eased.Swap(true) })
	return func() {
		if !timer.Stop() {
			l.eased.Store(<-was)
		}
	}
}

// shop starts the clients.
func (b *bed) shop() {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{stop: stop, read: map[int64]time.Time{}, refused: map[string]int{}}
	b.load = l
	if b.measured {
		for _, c := range measuringClients {
			l.start(ctx, b, c, lab.VIP.String())
		}
		return
	}
	if b.moderate {
		b.shopModerately(ctx, l)
		return
	}
	if b.hasPgBouncer() {
		b.startPgBouncer()
	}
	for i := range clients {
		l.start(ctx, b, client{pooled: b.hasPgBouncer() && i%2 == 1, dial: time.Second, answer: b.answer}, lab.VIP.String())
	}
	for range visitors {
		l.start(ctx, b, client{each: true, absence: visitorPause, dial: 200 * time.Millisecond, answer: time.Second}, lab.VIP.String())
	}
	for _, node := range b.servers {
		n, _ := lab.NodeNamed(node)
		for range strays {
			l.start(ctx, b, client{past: true, server: node, dial: time.Second, answer: b.answer}, n.Addr.String())
		}
		l.done.Go(func() { b.probe(ctx, l, node, 10*time.Millisecond) })
	}
}

func (l *load) start(ctx context.Context, b *bed, c client, host string) {
	first := l.last.Add(1) << 32
	address := net.JoinHostPort(host, b.engine.port())
	if c.pooled {
		address = net.JoinHostPort("127.0.0.1", pgBouncerPort)
	}
	c.db = b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, c.dial)
		defer cancel()
		return b.Dial(ctx, appHost, address)
	})
	c.db.SetMaxIdleConns(0)
	l.done.Go(func() {
		defer c.db.Close()
		for id := first; ctx.Err() == nil; {
			err := l.session(ctx, b, c, &id)
			if err != nil && ctx.Err() == nil {
				l.note(err)
				time.Sleep(cmp.Or(c.pause, pause))
			}
			if c.each && (b.production != nil || l.eased.Load()) {
				time.Sleep(crowdedPause)
			} else if err == nil {
				time.Sleep(c.absence)
			}
		}
	})
}

// note counts errors.
func (l *load) note(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused[err.Error()]++
}

// connect dials and logs in.
func (c client) connect(ctx context.Context) (*sql.Conn, error) {
	if c.login == 0 {
		return c.db.Conn(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, c.login)
	defer cancel()
	return c.db.Conn(ctx)
}

// session is one connection, which is given up at the first error. A stray keeps it through some
// refusals, and on a full server through all, or it would seldom get to try.
func (l *load) session(ctx context.Context, b *bed, c client, id *int64) error {
	conn, err := c.connect(ctx)
	if err != nil {
		if c.past && b.engine.refuses(err) {
			l.see(sight{server: c.server, source: byWrites, from: now(), to: now()})
		}
		return err
	}
	defer conn.Close()
	if c.server, err = ask(ctx, conn, c.answer, b.engine.say(whoAreYou)[0]); err != nil {
		return err
	}
	for writes := 1; ctx.Err() == nil; writes++ {
		err := l.write(ctx, b, c, conn, id)
		stays := c.past && b.engine.refuses(err) && (b.production != nil || writes%refusalsPerLogin > 0)
		if err != nil && !stays || c.each {
			return err
		}
		switch {
		case l.eased.Load():
			time.Sleep(easedPause)
		case b.production != nil: // two cores must also feed a further replica and backups
			time.Sleep(3 * pause)
		default:
			time.Sleep(cmp.Or(c.pause, pause))
		}
	}
	return nil
}

// write inserts the next row, which is never tried again, and reads what another client wrote.
func (l *load) write(ctx context.Context, b *bed, c client, conn *sql.Conn, id *int64) error {
	*id++
	limited, cancel := context.WithTimeout(ctx, c.answer)
	defer cancel()
	sent := now()
	err := c.insert(limited, conn, *id)
	got := now()
	if err == nil || b.engine.refuses(err) && !c.pooled {
		l.see(sight{server: c.server, source: byWrites, open: err == nil, from: sent, to: got})
	}
	if err != nil {
		if !b.engine.refuses(err) {
			l.mu.Lock()
			l.doubts = append(l.doubts, *id)
			l.mu.Unlock()
		}
		return err
	}
	l.mu.Lock()
	l.acks = append(l.acks, ack{id: *id, server: c.server, past: c.past, sent: sent, got: got})
	l.mu.Unlock()
	if c.pooled {
		l.pooled.Add(1)
	}
	if c.past || *id%5 != 0 {
		return nil
	}
	return l.check(limited, conn, *id>>32)
}

// insert commits a row. Behind a pool only the answer can name the server that took it.
func (c *client) insert(ctx context.Context, conn *sql.Conn, id int64) error {
	statement := fmt.Sprintf("INSERT INTO orders VALUES (%d)", id)
	if c.pooled {
		return conn.QueryRowContext(ctx, statement+" RETURNING current_setting('cluster_name')").Scan(&c.server)
	}
	_, err := conn.ExecContext(ctx, statement)
	return err
}

// check reads the newest rows of the client's neighbour.
func (l *load) check(ctx context.Context, conn *sql.Conn, self int64) error {
	neighbour := (self%clients + 1) << 32
	rows, err := conn.QueryContext(ctx, fmt.Sprintf("SELECT id FROM orders WHERE id BETWEEN %d AND %d ORDER BY id DESC LIMIT 3", neighbour, neighbour+1<<32-1))
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			return err
		}
		l.mu.Lock()
		if _, known := l.read[id]; !known {
			l.read[id] = now()
		}
		l.mu.Unlock()
	}
	return rows.Err()
}

// ask returns the first column of the first row.
func ask(ctx context.Context, conn *sql.Conn, within time.Duration, query string) (out string, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err = conn.QueryRowContext(ctx, query).Scan(&out)
	return out, err
}

// probe asks a server all the time whether clients can write, at its local socket.
func (b *bed) probe(ctx context.Context, l *load, node string, every time.Duration) {
	db := b.local(node)
	defer db.Close()
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		var closedNow string
		from := now()
		err := db.QueryRowContext(limited, b.engine.say(closed)[0]).Scan(&closedNow)
		cancel()
		if err == nil || b.engine.refuses(err) {
			l.see(sight{server: node, source: byAsking, open: err == nil && closedNow == "0", from: from, to: now()})
		}
		time.Sleep(every)
	}
}

func (l *load) see(s sight) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sights = append(l.sights, s)
}

// end stops the clients and waits for them.
func (l *load) end() {
	l.stop()
	l.done.Wait()
}

// acked are the writes that were acknowledged so far.
func (l *load) acked() []ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acks)
}

// ackedSince are those from a moment on.
func (l *load) ackedSince(from time.Time) []ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := len(l.acks)
	for first > 0 && !l.acks[first-1].got.Before(from) { // they are nearly in order
		first--
	}
	return slices.Clone(l.acks[first:])
}

// unanswered are the rows whose clients never learnt whether they were committed.
func (l *load) unanswered() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.doubts)
}

// since counts acknowledged writes through the virtual address that were begun after a moment.
func (l *load) since(from time.Time) int {
	n := 0
	for _, a := range l.ackedSince(from) {
		if !a.past && a.sent.After(from) {
			n++
		}
	}
	return n
}

// errors are the clients', the most frequent first.
func (l *load) errors() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts := slices.SortedFunc(maps.Keys(l.refused), func(a, b string) int { return l.refused[b] - l.refused[a] })
	var errs []error
	for _, text := range texts[:min(len(texts), 6)] {
		errs = append(errs, fmt.Errorf("%d x %s", l.refused[text], text))
	}
	return errors.Join(errs...)
}
