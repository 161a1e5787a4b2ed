// Package logins finds out, beside the looks, how a client fares that logs in to PostgreSQL now.
// A refused login is an answer. Only a postmaster that accepts no connection is a hang.
package logins

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

const (
	every = 2 * time.Second // from the end of a login to the next one
	slow  = time.Second
	// slowEnough is how long slow logins in a row take together until they are a warning.
	slowEnough = 5 * time.Second
	// refusedEnough is how many refusals in a row are one.
	refusedEnough = 3
	// fullLasts keeps that warning steady while sessions come and go.
	fullLasts = 5 * time.Second

	// resultLasts is how long a result counts while the next login is slow.
	resultLasts = 10 * time.Second

	errStartsOrStops = "57P03"
)

// Probe logs in now and then, and out again.
type Probe struct {
	Server postmaster.Of
	Login  func(context.Context) error

	mu           sync.Mutex
	knock        postmaster.Knock
	began, ended time.Time // of the newest login; ended is zero while that is under way
	slowFor      time.Duration
	refusals     int
	rejected     *database.LoginError // nil unless the last login was rejected
	fullAt       time.Time            // when a look last found the connections used up

	result   dbstate.Logins
	resultAt time.Time
	resultOf local.Process // the postmaster
}

// Due reports whether it is time for a login. Then the caller must call [Probe.Run].
func (p *Probe) Due() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending() || time.Since(p.ended) < every {
		return false
	}
	p.knock, p.began, p.ended = postmaster.Knock{}, time.Now(), time.Time{}
	return true
}

func (p *Probe) pending() bool { return !p.began.IsZero() && p.ended.IsZero() }

// Run logs in, and waits for as long as the postmaster hangs.
func (p *Probe) Run(ctx context.Context) {
	knock, first := p.Server.Knock(), p.Server.First()
	p.mu.Lock()
	p.knock = knock
	p.mu.Unlock()
	err := p.try(ctx)
	for errors.Is(err, context.DeadlineExceeded) && p.Server.Ignores(knock) {
		err = p.try(ctx)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = time.Now()
	p.rejected, _ = errors.AsType[*database.LoginError](err)
	if took := p.ended.Sub(p.began); took >= slow {
		p.slowFor += took
	} else {
		p.slowFor = 0
	}
	if p.refusals++; err == nil || kept.Full(err) || pgsql.HasCode(err, errStartsOrStops) {
		p.refusals = 0
	}
	p.result, p.resultAt, p.resultOf = p.judge(err), p.ended, first
}

// judge is called with the lock.
func (p *Probe) judge(err error) dbstate.Logins {
	switch {
	case err == nil:
		return dbstate.Logins{Result: dbstate.LoginWorks}
	case p.rejected != nil:
		return p.rejected.Logins
	case p.refusals < refusedEnough:
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED):
		return dbstate.NewSocketGone("the Unix socket")
	case kept.Fault(err) != "":
		return dbstate.Logins{Result: dbstate.LoginFails, Why: kept.Fault(err), Remedy: "read the server's log"}
	}
	return dbstate.Logins{}
}

// Result returns how the last login ended, if that is recent and was made to this postmaster.
func (p *Probe) Result() dbstate.Logins {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current()
}

func (p *Probe) current() dbstate.Logins {
	if time.Since(p.resultAt) > resultLasts || p.result.Code() != "" && !p.resultOf.Runs() {
		return dbstate.Logins{}
	}
	return p.result
}

// try goes on while the queue of the server's socket is full.
func (p *Probe) try(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, kept.LoginTime)
	defer cancel()
	for {
		if err := p.Login(ctx); ctx.Err() == nil && !errors.Is(err, syscall.EAGAIN) {
			return err
		}
		if !sleep.For(ctx, every/10) {
			return ctx.Err()
		}
	}
}

// Hangs reports whether the postmaster provably ignores the login under way.
func (p *Probe) Hangs() bool {
	waiting := func() (postmaster.Knock, bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.knock, p.pending()
	}
	knock, pending := waiting()
	if !pending || !p.Server.Ignores(knock) {
		return false
	}
	again, pending := waiting() // a login that has ended meanwhile leaves no process either
	return pending && again == knock
}

// Overdue reports whether the logins have gone unanswered for longer than the server lets one take.
func (p *Probe) Overdue() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusals > 0 && p.rejected == nil && p.slowFor >= kept.LoginTime
}

// Rejection returns the server's rejection of the last login, or nil.
func (p *Probe) Rejection() *database.LoginError {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rejection()
}

func (p *Probe) rejection() *database.LoginError {
	if p.rejected != nil && p.rejected.Logins != p.current() { // that fault is no longer known to exist
		return nil
	}
	return p.rejected
}

// Problems are the warnings about a server that answers on the connections that it has.
func (p *Probe) Problems(full bool) (out []dbstate.Problem) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slowFor >= slowEnough || p.pending() && time.Since(p.began) >= slowEnough {
		out = append(out, dbstate.Problem{
			Code: problem.LoginsSlow, Text: "logins take more than a second; existing sessions still work",
			Remedy: "lower the load, or let clients keep their connections in a pool", Warns: true,
		})
	}
	if l := p.current(); l.Code() != "" {
		out = append(out, l.Problem())
	} else if p.rejection() != nil {
		out = append(out, p.rejected.Problem())
	} else if p.refusals >= refusedEnough && p.result.Code() == "" {
		out = append(out, dbstate.Problem{
			Code: problem.LoginsRefused, Text: "solevip can't log in any more, and has only its existing connections",
			Remedy: "read the server's log, and check its socket and pg_hba.conf", Warns: true,
		})
	}
	if full {
		p.fullAt = time.Now()
	}
	if time.Since(p.fullAt) < fullLasts {
		out = append(out, dbstate.Problem{
			Code: problem.ConnectionsFull, Text: "all connections for clients are in use (max_connections); existing sessions still work",
			Remedy: "make the clients' pools smaller, or raise max_connections", Warns: true,
		})
	}
	return out
}
