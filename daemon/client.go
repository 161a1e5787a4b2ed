package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/internal/printable"
)

// client is the ledger for whatever runs beside the loop: operators' requests, shots and checks.
type client struct {
	Arbiter
	ttl    time.Duration
	log    *slog.Logger
	life   context.Context                // of the daemon: no request outlives it
	learnt func(arbiter.Record)           // returns when the loop has seen the record
	seen   atomic.Pointer[arbiter.Record] // the newest that the loop has seen
	reads  atomic.Bool                    // a refresh is under way
}

// newest is the newest record that the loop has seen.
func (c *client) newest() arbiter.Record {
	if r := c.seen.Load(); r != nil {
		return *r
	}
	return arbiter.Record{}
}

// within limits a request. Nobody waits longer for the ledger than a lease lasts.
func (c *client) within(ctx context.Context, limit time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the ledger did not answer within %v", limit))
	stop := context.AfterFunc(c.life, cancel)
	return ctx, func() { stop(); cancel() }
}

// follow hands the loop what the ledger pushes; the newest wins.
func (c *client) follow(ctx context.Context) {
	for r := range c.Watch(ctx) {
		c.learnt(r)
	}
	if ctx.Err() == nil {
		c.log.Error("the ledger sends no updates any more")
	}
}

// agree proposes a command.
func (c *client) agree(ctx context.Context, command arbiter.Command) error {
	ctx, done := c.within(ctx, c.ttl)
	defer done()
	r, err := c.Propose(ctx, stamp(command))
	if err == nil {
		c.learnt(r)
	}
	return err
}

// try returns the error that an operator would get for a command, without proposing it.
func (c *client) try(ctx context.Context, command arbiter.Command) error {
	r, err := c.readNow(ctx)
	if err != nil {
		return disagreement(fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err))
	}
	if _, err := arbiter.Apply(r, command); err != nil {
		return disagreement(err)
	}
	return nil
}

// readNow reads the ledger afresh.
func (c *client) readNow(ctx context.Context) (arbiter.Record, error) {
	ctx, done := c.within(ctx, c.ttl)
	defer done()
	return c.Read(ctx)
}

// latest is the ledger as it is now or, where it doesn't answer, the newest record that the loop
// has seen. After a start or a reload the loop has seen none for a moment.
func (c *client) latest(ctx context.Context) arbiter.Record {
	if c.Arbiter != nil {
		if r, err := c.readNow(ctx); err == nil {
			return r
		}
	}
	return c.newest()
}

// conclude has the ledger agree or refuse, however long that takes: an order left open would keep
// others from fencing the node. (After a restart the registration closes it.)
func (c *client) conclude(ctx context.Context, command arbiter.Command) {
	for {
		err := c.agree(ctx, command)
		if err == nil || arbiter.RefusedAs(err) != "" || ctx.Err() != nil {
			return
		}
		c.log.Warn("the outcome of a fence is not agreed yet", "command", command.String(), "error", err)
		sysclock.Sleep(ctx, c.ttl)
	}
}

// refresh has the loop learn what the ledger says now, unless that is under way.
func (c *client) refresh(ctx context.Context) {
	if c.reads.Swap(true) {
		return
	}
	defer c.reads.Store(false)
	ctx, done := c.within(ctx, claim.Beat(c.ttl))
	defer done()
	if r, err := c.Read(ctx); err == nil {
		c.learnt(r)
	}
}

// disagreement is a command's failure for an operator. What was taken and not refused may have been
// agreed.
func disagreement(err error) error {
	if refused, ok := errors.AsType[*arbiter.Refusal](err); ok {
		return &api.Error{What: "the ledger refused: " + refused.Detail, Hint: "look again with solevip status"}
	}
	if errors.Is(err, arbiter.ErrNotProposed) {
		return &api.Error{
			What: fmt.Sprintf("the command did not reach the ledger, so nothing has changed: %v", err),
			Hint: "solevip status shows why; then run the command again",
		}
	}
	return &api.Error{
		What: fmt.Sprintf("the ledger gave no answer, so the outcome is unknown: %v", err),
		Hint: "solevip status shows the result; without a quorum nothing can be agreed",
	}
}

const maxDetail = 4096 // bytes

// stamp adds the wall clock to commands that tell people when they were made: those with a field
// At. Nothing compares it. It also shortens what a fence device said: a command that is too large
// to send would never be agreed.
func stamp(c arbiter.Command) arbiter.Command {
	v := reflect.New(reflect.TypeOf(c)).Elem()
	v.Set(reflect.ValueOf(c))
	if at := v.FieldByName("At"); at.IsValid() {
		at.SetInt(time.Now().UnixMilli())
	}
	if detail := v.FieldByName("Detail"); detail.IsValid() {
		detail.SetString(printable.Shorten(detail.String(), maxDetail))
	}
	return v.Interface().(arbiter.Command)
}

// SharedArbiter is an [Arbiter] that may be slow because it serves many clusters.
type SharedArbiter interface {
	Arbiter
	// BeatTimeout is how long to wait for the answer to the next beat.
	BeatTimeout() time.Duration
}

// timeoutOf is how long a proposal is waited for. Safety doesn't rest on it: a grant counts from
// before the proposal.
func (o *Options) timeoutOf(c arbiter.Command) time.Duration {
	switch c.(type) {
	case arbiter.Beat:
		if shared, is := o.Ledger.(SharedArbiter); is {
			return shared.BeatTimeout()
		}
	case arbiter.Take, arbiter.Assign, arbiter.Intent, arbiter.Clear, arbiter.Release:
		return claim.Beat(o.TTL) + time.Duration(len(o.Groups)/commandsPerSecond)*time.Second
	}
	return claim.Beat(o.TTL)
}

// commandsPerSecond is how many commands about groups a busy ledger agrees. Each may wait behind those
// of all other groups; to give up and ask again meanwhile would cost the square of their number.
const commandsPerSecond = 1000
