// Package ledger is the daemon's side of the ledger. A [Tracker] remembers what the event loop has
// seen of it, and a [Client] reads and proposes for the goroutines outside of the loop. The package
// does not store the ledger, and does not decide what is proposed.
package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Backend is the part of daemon.Arbiter that a client calls.
type Backend interface {
	Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error)
	Read(ctx context.Context) (arbiter.Record, error)
	Watch(ctx context.Context) <-chan arbiter.Record
}

// Client serves operators' requests, fences and device checks. It is safe for concurrent use. It
// waits for the ledger no longer than a lease lasts.
type Client struct {
	backend    Backend
	ttl        time.Duration
	log        *slog.Logger
	ctx        context.Context
	deliver    func(arbiter.Record)
	seen       atomic.Pointer[arbiter.Record]
	refreshing atomic.Bool
}

// NewClient returns a client whose requests all end with ctx. b is nil in a cluster without a
// ledger. deliver hands a record to the loop, and returns when the loop has seen it.
func NewClient(ctx context.Context, b Backend, ttl time.Duration, log *slog.Logger, deliver func(arbiter.Record)) *Client {
	return &Client{backend: b, ttl: ttl, log: log, ctx: ctx, deliver: deliver}
}

// HasLedger reports whether there is a ledger to read from and propose to.
func (c *Client) HasLedger() bool { return c.backend != nil }

// Done is closed when the daemon ends.
func (c *Client) Done() <-chan struct{} { return c.ctx.Done() }

// SetNewest stores the record that the loop has just seen.
func (c *Client) SetNewest(r arbiter.Record) { c.seen.Store(&r) }

// HasRecord reports whether the loop has seen any record.
func (c *Client) HasRecord() bool { return c.seen.Load() != nil }

// Newest is the newest record that the loop has seen.
func (c *Client) Newest() arbiter.Record {
	if r := c.seen.Load(); r != nil {
		return *r
	}
	return arbiter.Record{}
}

// within ends a request after limit, or when the daemon ends.
func (c *Client) within(ctx context.Context, limit time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the ledger did not respond within %v", limit))
	stop := context.AfterFunc(c.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// Follow delivers the ledger's updates to the loop until ctx ends.
func (c *Client) Follow(ctx context.Context) {
	for r := range c.backend.Watch(ctx) {
		c.deliver(r)
	}
	if ctx.Err() == nil {
		c.log.Error("the ledger sends no updates any more")
	}
}

// Agree proposes a command. If it returns nil, the loop has seen the result.
func (c *Client) Agree(ctx context.Context, command arbiter.Command) error {
	ctx, done := c.within(ctx, c.ttl)
	defer done()
	command, err := c.restrict(ctx, command)
	if err != nil {
		return err
	}
	r, err := c.backend.Propose(ctx, Stamp(command))
	if err == nil {
		c.deliver(r)
	}
	return err
}

// restrict is [arbiter.Record.Restrict]. The newest record is empty just after a start, so a
// command is refused only by a record that was read for it.
func (c *Client) restrict(ctx context.Context, command arbiter.Command) (arbiter.Command, error) {
	if allowed, err := c.Newest().Restrict(command); err == nil {
		return allowed, nil
	}
	r, err := c.backend.Read(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err)
	}
	return r.Restrict(command)
}

// Try returns the error that an operator would get for a command, without proposing it.
func (c *Client) Try(ctx context.Context, command arbiter.Command) error {
	r, err := c.Read(ctx)
	if err != nil {
		return Explain(fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err))
	}
	if command, err = r.Restrict(command); err != nil {
		return Explain(err)
	}
	if _, err := arbiter.Apply(r, command); err != nil {
		return Explain(err)
	}
	return nil
}

// Read returns a record that is no older than the call.
func (c *Client) Read(ctx context.Context) (arbiter.Record, error) {
	ctx, done := c.within(ctx, c.ttl)
	defer done()
	return c.backend.Read(ctx)
}

// Latest is [Client.Read], or [Client.Newest] if the ledger doesn't answer. The latter alone is
// empty for a moment after a start or a reload.
func (c *Client) Latest(ctx context.Context) arbiter.Record {
	if c.backend != nil {
		if r, err := c.Read(ctx); err == nil {
			return r
		}
	}
	return c.Newest()
}

// Conclude retries the outcome of a fence until the ledger agrees or refuses. An order that stayed
// open would keep other nodes from fencing its target. After a restart, the registration closes it.
func (c *Client) Conclude(ctx context.Context, command arbiter.Command) {
	for {
		err := c.Agree(ctx, command)
		if err == nil || arbiter.RefusedAs(err) != "" || ctx.Err() != nil {
			return
		}
		c.log.Warn("the fencing result is not recorded in the ledger yet", "command", command.String(), "error", err)
		sleep.For(ctx, c.ttl)
	}
}

// Refresh reads the ledger and delivers the record, unless a refresh is under way.
func (c *Client) Refresh(ctx context.Context) {
	if c.refreshing.Swap(true) {
		return
	}
	defer c.refreshing.Store(false)
	c.TryRead(ctx)
}

// TryRead reads the ledger and delivers the record. It gives up after one renewal interval.
func (c *Client) TryRead(ctx context.Context) {
	ctx, done := c.within(ctx, claim.RenewInterval(c.ttl))
	defer done()
	if r, err := c.backend.Read(ctx); err == nil {
		c.deliver(r)
	}
}

// Explain turns a proposal's error into one for operators. A command that reached the ledger and
// was not refused may have been agreed.
func Explain(err error) error {
	if refused, ok := errors.AsType[*arbiter.Refusal](err); ok {
		return &api.Error{What: "the ledger refused: " + refused.Detail, Hint: "check solevip status"}
	}
	if errors.Is(err, arbiter.ErrNotProposed) {
		return &api.Error{
			What: fmt.Sprintf("the command did not reach the ledger, so nothing has changed: %v", err),
			Hint: "solevip status shows why; then run the command again",
		}
	}
	return &api.Error{
		What: fmt.Sprintf("the ledger did not respond, so the outcome is unknown: %v", err),
		Hint: "solevip status shows the result; without a quorum nothing can be changed",
	}
}
