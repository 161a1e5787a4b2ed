package contract

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

const (
	// patience is for what must happen, on a busy machine too.
	patience = 3 * time.Minute
	// brief is for what must not happen.
	brief = 500 * time.Millisecond
	// pause is between two checks of what will happen soon.
	pause = 20 * time.Millisecond
)

// cluster stands in for the keepers and the ledger.
type cluster struct {
	t       *testing.T // owns the servers
	subject Subject

	members          []*member
	primary, standby *member
	fork             string // at which the primary took over as the standby, until it has one of its own
	heartbeats       uint64
	spoiled          bool // no further promise can use it
	ledger           rowLedger

	// These belong to the promise that is being checked.
	lifetime   context.Context
	background sync.WaitGroup
}

// member has the methods of its driver, too.
type member struct {
	Member
	database.Driver
	name string
}

func (m *member) String() string { return m.name }

func newCluster(t *testing.T, s Subject) *cluster { return &cluster{t: t, subject: s} }

// violation ends a check, by a panic that [cluster.check] recovers.
type violation struct{ error }

func (c *cluster) check(p Promise) (err error) {
	var end context.CancelFunc
	c.lifetime, end = context.WithCancel(context.Background())
	defer func() {
		end()
		c.background.Wait()
		switch found := recover().(type) {
		case nil:
		case violation:
			c.spoiled, err = true, found.error
		default:
			panic(found)
		}
	}()
	if c.primary == nil {
		c.setUp()
	}
	p.check(c)
	if !c.spoiled {
		c.protect()
	}
	return nil
}

func (c *cluster) setUp() {
	c.primary, c.standby = c.add(), c.add()
	c.start(c.primary, database.Primary)
	c.promote(c.primary, false)
	c.protect()
}

func (c *cluster) add() *member {
	made := c.subject.New(c.t, len(c.members))
	m := &member{Member: made, Driver: made.Driver(), name: made.Peer().Node}
	c.members = append(c.members, m)
	return m
}

func (c *cluster) crashAll() {
	for _, m := range c.members {
		_ = m.Crash(context.Background()) // it may be down already
	}
}

func (c *cluster) has(t Trait) bool { return c.subject.Traits[t] != "" }

// within returns a context that ends after a time, or with the check.
func (c *cluster) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(c.lifetime, limit)
	context.AfterFunc(ctx, cancel)
	return ctx
}

func (c *cluster) ctx() context.Context { return c.within(patience) }

func (c *cluster) require(holds bool, format string, args ...any) {
	if !holds {
		panic(violation{fmt.Errorf(format, args...)})
	}
}

func (c *cluster) must(m *member, step string, err error) {
	c.require(err == nil, "%s on %s: %v", step, m, err)
}

// await polls until a condition holds. The condition also says what it has found.
func (c *cluster) await(what string, condition func() (holds bool, found any)) {
	for deadline := time.Now().Add(patience); ; time.Sleep(pause) {
		holds, found := condition()
		if holds {
			return
		}
		c.require(time.Now().Before(deadline), "not within %v: %s; found %+v", patience, what, found)
	}
}

// awaitState returns the first state of a running server that meets a condition.
func (c *cluster) awaitState(m *member, what string, meets func(dbstate.State) bool) (s dbstate.State) {
	c.await(m.name+" "+what, func() (bool, any) {
		s = m.Check(c.lifetime)
		return s.Up && meets(s), s
	})
	return s
}

// inspect returns the server's state, and retries until a check is complete.
func (c *cluster) inspect(m *member) dbstate.State {
	return c.awaitState(m, "answers", func(s dbstate.State) bool { return s.RunID != "" && s.Copy != "" })
}

func (c *cluster) awaitGone(m *member) (s dbstate.State) {
	c.await(m.name+" is reported as gone", func() (bool, any) {
		s = m.Check(c.lifetime)
		return !s.Up && s.Process == dbstate.ProcessGone, s
	})
	return s
}

// call is something that runs in the background.
type call struct {
	done chan struct{}
	err  error // is set before done is closed
}

func (c *cluster) begin(do func(ctx context.Context) error) *call {
	b, ctx := &call{done: make(chan struct{})}, c.lifetime
	c.background.Go(func() {
		defer close(b.done)
		b.err = do(ctx)
	})
	return b
}

func (b *call) ended() bool {
	select {
	case <-b.done:
		return true
	default:
		return false
	}
}

func (c *cluster) result(b *call, what string) error {
	c.await(what+" ends", func() (bool, any) { return b.ended(), "that it still runs" })
	return b.err
}

// keepsWaiting requires that calls don't end for a while.
func (c *cluster) keepsWaiting(what string, calls ...*call) {
	time.Sleep(brief)
	for _, b := range calls {
		if b.ended() {
			c.require(false, "%s has ended, with the error %v", what, b.err)
		}
	}
}
