package mysql

import (
	"context"
	"sync"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// kept is a connection that stays open. While a change of accounts waits for the partner, nobody
// can log in or read a table, and the wait can only be switched off over a connection that was there
// before. So only statements without tables run on it.
type kept struct {
	host    *mysqlbase.Host
	idle    chan *mysqlbase.Session // holds the connection, or nil, while nobody uses it
	stopped chan struct{}
	stop    func()
	done    sync.WaitGroup
}

func newKept(host *mysqlbase.Host) *kept {
	k := &kept{host: host, idle: make(chan *mysqlbase.Session, 1), stopped: make(chan struct{})}
	k.stop = sync.OnceFunc(func() { close(k.stopped) })
	k.idle <- nil
	return k
}

// query runs a statement and returns its first row. When ctx ends first, the statement goes on: the
// driver would cancel it by closing the connection.
func (k *kept) query(ctx context.Context, text string) (map[string]string, error) {
	var c *mysqlbase.Session
	select {
	case c = <-k.idle:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var row map[string]string
	var err error
	running, finish := context.WithCancel(context.WithoutCancel(ctx))
	answered := make(chan struct{})
	k.done.Go(func() {
		defer finish()
		select {
		case <-answered:
		case <-k.stopped:
		}
	})
	k.done.Go(func() {
		defer close(answered)
		if c, err = k.connected(ctx, running, c); err == nil {
			row, err = c.Row(running, text)
		}
		k.idle <- c
	})
	select {
	case <-answered:
		return row, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// connected returns c if it still works, and otherwise a new connection. It fails once the caller
// has given up, so that no statement is sent late.
func (k *kept) connected(ctx, running context.Context, c *mysqlbase.Session) (*mysqlbase.Session, error) {
	if c != nil {
		if c.PingContext(running) == nil {
			return c, context.Cause(ctx)
		}
		c.Close()
	}
	return k.host.Lasting(ctx)
}

func (k *kept) close() {
	k.stop()
	if c := <-k.idle; c != nil {
		c.Close()
	}
	k.done.Wait()
	k.idle <- nil
}
