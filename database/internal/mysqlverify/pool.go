package mysqlverify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// mostSessions limits the sessions that read. The guard has one more.
	mostSessions = 8
	// idleTime is how long the connections stay open when none is used.
	idleTime = 5 * time.Second
	// crowdedTime is how long the pool doesn't grow after the server was found short of connections.
	crowdedTime = 5 * time.Second
)

var (
	errClosed  = errors.New("solevip's connections to the database server are closed")
	errCrowded = errors.New("the database server has no free connection for a comparison")
)

// pool has the connections of a source. It never takes the place that a full server keeps for an
// administrator, and leaves the last tenth of max_connections to clients unless it has no session.
type pool struct {
	Options
	guard *guard

	lifetime context.Context // ends with [pool.close]
	end      context.CancelCauseFunc

	mu        sync.Mutex
	changed   chan struct{} // closed, and replaced, when a session has come back or gone
	idle      []*session
	busy      int // sessions that are in use, or logging in
	crowdedAt time.Time
	expiry    *time.Timer // closes the connections
}

func newPool(o Options) *pool {
	p := &pool{Options: o, changed: make(chan struct{})}
	p.lifetime, p.end = context.WithCancelCause(context.Background())
	p.guard = newGuard(p)
	return p
}

// take returns a session that the guard can interrupt.
func (p *pool) take(ctx context.Context) (*session, error) {
	for {
		c, alone, err := p.reserve(ctx)
		if err != nil {
			return nil, err
		}
		if err := p.guard.connect(ctx); err != nil {
			p.giveBack(c)
			return nil, err
		}
		if c == nil {
			c, err = p.logIn(ctx, alone)
		}
		if err == nil {
			return c, nil
		}
		if errors.Is(err, errCrowded) {
			p.mu.Lock()
			p.crowdedAt = time.Now()
			p.mu.Unlock()
		}
		if p.giveBack(c); alone || !errors.Is(err, errCrowded) {
			return nil, err
		}
	}
}

// reserve waits for an idle session, or for the right to make one. It also reports whether no other
// is in use.
func (p *pool) reserve(ctx context.Context) (c *session, alone bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch last := len(p.idle) - 1; {
		case p.lifetime.Err() != nil:
			return nil, false, errClosed
		case ctx.Err() != nil:
			return nil, false, context.Cause(ctx)
		case last >= 0:
			if c, p.idle = p.idle[last], p.idle[:last]; !c.Alive() {
				c.Close()
				continue
			}
			p.busy++
			return c, p.busy == 1, nil
		case p.busy == 0 || p.busy < mostSessions && time.Since(p.crowdedAt) > crowdedTime:
			p.busy++
			return nil, p.busy == 1, nil
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		p.mu.Lock()
	}
}

// giveBack ends a reservation. The session is nil if the login has failed.
func (p *pool) giveBack(c *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case c == nil:
	case c.broken:
		c.Close()
	default:
		p.idle = append(p.idle, c)
	}
	if p.busy--; p.busy == 0 && p.expiry == nil {
		p.expiry = time.AfterFunc(idleTime, p.closeIdle)
	} else if p.busy == 0 {
		p.expiry.Reset(idleTime)
	}
	close(p.changed)
	p.changed = make(chan struct{})
}

// closeIdle closes all connections, unless one is in use.
func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy > 0 {
		return
	}
	for _, c := range p.idle {
		c.Close()
	}
	p.idle = nil
	p.guard.disconnect()
}

func (p *pool) close() {
	p.end(errClosed)
	p.mu.Lock()
	for p.busy > 0 {
		changed := p.changed
		p.mu.Unlock()
		<-changed
		p.mu.Lock()
	}
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.mu.Unlock()
	p.closeIdle()
}

// bind returns a context that also ends when the pool is closed.
func (p *pool) bind(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(p.lifetime, func() { cancel(errClosed) })
	return ctx, func() { stop(); cancel(nil) }
}

// logIn makes a session. Only one that is needed may use the server's last free connections.
func (p *pool) logIn(ctx context.Context, needed bool) (*session, error) {
	ctx, cancel := p.bind(ctx)
	defer cancel()
	link, err := p.Connect(ctx)
	if p.ErrorNumber(err) == errTooManyConnections {
		return nil, errCrowded
	} else if err != nil {
		return nil, fmt.Errorf("connect for a comparison: %w", err)
	}
	c := &session{Link: link, pool: p}
	if err := c.setUp(ctx, needed); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}
