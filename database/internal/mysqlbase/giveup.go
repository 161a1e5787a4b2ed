package mysqlbase

import (
	"context"
	"fmt"
	"time"
)

const (
	// killTime is how long a step waits for the end of a statement that it has given up.
	killTime = 500 * time.Millisecond
	// strayTime is how long a step's statement that was given up may hold its connection.
	strayTime = 30 * time.Second
)

// run runs a statement until it ends or ctx does. The driver would close the connection then, so a
// kept one gets a context that lives on. The results of do are the caller's only without an error.
func (c *Session) run(ctx context.Context, do func(context.Context) error) error {
	if c.host == nil {
		return do(ctx)
	}
	if c.stray != nil {
		select {
		case <-c.stray:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil { // no statement is sent late
		return context.Cause(ctx)
	}
	var err error
	ended := make(chan struct{})
	running, abort := context.WithCancel(c.host.kept.life)
	c.host.kept.start(func() {
		defer close(ended)
		defer abort()
		err = do(running)
	})
	select {
	case <-ended:
		return err
	case <-ctx.Done():
		c.giveUp(ended, abort)
		return context.Cause(ctx)
	}
}

// giveUp leaves a statement to the background, which ends it in the server where that is wanted.
func (c *Session) giveUp(ended <-chan struct{}, abort func()) {
	stray, l := make(chan struct{}), c.link.lane
	c.stray = stray
	c.host.kept.start(func() {
		defer close(stray)
		if l.yields {
			defer time.AfterFunc(strayTime, abort).Stop()
		}
		for c.kills {
			c.kill(ended)
			select {
			case <-ended:
				return
			case <-time.After(time.Second): // it may not have begun yet
			}
		}
		<-ended
	})
	if c.kills && l.yields { // a look has no time
		select {
		case <-stray:
		case <-time.After(killTime):
		}
	}
}

// kill waits for the server's answer however long that takes: a late KILL would end a later statement.
func (c *Session) kill(ended <-chan struct{}) {
	life := c.host.kept.life
	ctx, cancel := context.WithTimeout(life, time.Second)
	defer cancel()
	second, err := c.host.take(ctx, c.host.lanes.quick, false)
	if err != nil {
		return
	}
	defer second.Close()
	select {
	case <-ended: // perhaps with the server, and the next one uses the number again
	default:
		_ = second.Exec(life, fmt.Sprintf("KILL QUERY %d", c.link.id)) // if it fails, the session is gone
	}
}

// Close gives the connection back, as soon as its statement has ended and its transaction is rolled
// back: the server would refuse to change read_only within one.
func (c *Session) Close() {
	if c.closed {
		return
	}
	c.closed = true
	switch {
	case c.host == nil && (c.again || c.link.hard):
		c.park(c.link)
		return
	case c.host == nil:
		c.link.close()
		return
	}
	k, l := c.host.kept, c.link.lane
	if c.stray == nil && (!c.began || c.spent) {
		k.giveBack(c.link, !c.spent)
		<-l.turns
		return
	}
	if l.yields {
		<-l.turns
	}
	k.start(func() {
		if c.stray != nil {
			<-c.stray
		}
		_, err := c.ExecContext(k.life, "ROLLBACK AND NO CHAIN NO RELEASE") // it also takes a KILL that came too late
		if k.giveBack(c.link, err == nil && !c.spent); !l.yields {
			<-l.turns
		}
	})
}
