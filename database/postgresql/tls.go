package postgresql

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/servertls"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
)

// encryption keeps TLS on in the server, and checks that a standby verifies its primary.
type encryption struct {
	pg       *instance
	conns    *connections
	accounts *accounts.Store
	reads    *runner.Lane

	way     runner.Cache[primaryWay]
	failure atomic.Pointer[tlsFailure] // of the last attempt to turn TLS on
}

// primaryWay is the result of a trial login at a primary.
type primaryWay struct {
	source netip.AddrPort
	err    error
	peertls.Way
}

type tlsFailure struct {
	err error
	at  time.Time
}

const (
	tlsRetryPause = 30 * time.Second // each attempt reloads the server several times
	handshakeTime = 10 * time.Second
)

var wayQuery = runner.Query{Name: "way to the primary", Every: 3 * time.Second, Limit: handshakeTime}

func (e *encryption) automatic() bool { return e.accounts.TLS().Mode == accounts.Automatic }

// lacksTLS is false for a server without TCP, which can't show that its TLS works.
func (e *encryption) lacksTLS(f replstate.Facts) bool {
	return e.automatic() && f.Settings["ssl"] == "off" && f.Settings["listen_addresses"] != ""
}

func (e *encryption) waitsAfterFailure() bool {
	failure := e.failure.Load()
	return failure != nil && time.Since(failure.at) < tlsRetryPause
}

// problems reports a server without TLS, and a standby that connects in another way than it should.
func (e *encryption) problems(ctx context.Context, f replstate.Facts) (out []dbstate.Problem) {
	if e.lacksTLS(f) {
		p := dbstate.Problem{Code: problem.ReplicationUnprotected, Text: "ssl is off; solevip turns it on"}
		if failure := e.failure.Load(); failure != nil {
			p.Text, p.Warns = "ssl is off, and solevip can't turn it on: "+failure.err.Error(), true
			p.Remedy = "see the PostgreSQL log; correct that, or set ssl = on yourself"
		}
		p.Fixable = !e.waitsAfterFailure()
		out = append(out, p)
	}
	p := dbstate.Problem{Code: problem.ReplicationUnprotected, Warns: true}
	switch way, known := e.wayToPrimary(ctx, f); {
	case !known || way.err != nil && f.Source["sslrootcert"] == peertls.IssuerFile:
		return out
	case way.err != nil:
		p.Text = "the standby doesn't verify the primary: " + way.err.Error()
	case !way.Matches(f.Source):
		p = dbstate.Problem{
			Code: problem.BeingFixed, Fixable: true,
			Text: "the standby connects with outdated TLS parameters; solevip reconnects it",
		}
	case way.Method == peertls.Plain:
		p.Text = "replication is not encrypted, because the primary's server offers no TLS"
		p.Remedy = "upgrade solevip on the primary; it turns TLS on outside a maintenance, without a restart"
	case way.Method == peertls.Unverified:
		p.Text = "the standby doesn't verify the primary, whose pg_hba.conf asks " + pgrole.Name + " for no password"
		p.Remedy = "use scram-sha-256 in that rule, or " + peertls.IssuerRemedy
	default:
		return out
	}
	return append(out, p)
}

// wayToPrimary returns how a streaming standby should connect. It asks the primary only if the standby
// doesn't use the usual way, and doesn't wait for the answer.
func (e *encryption) wayToPrimary(ctx context.Context, f replstate.Facts) (way primaryWay, known bool) {
	source, usual := f.Follows(), peertls.Usual(e.accounts.TLS())
	if f.Receiver["status"] != "streaming" || f.Source["user"] != pgrole.Name || !source.IsValid() {
		return way, false
	}
	if !e.automatic() || usual.Matches(f.Source) {
		return primaryWay{Way: usual}, true
	}
	way = e.way.Get(ctx, e.reads, wayQuery, func(ctx context.Context) (primaryWay, error) {
		way, err := e.conns.tryReplication(ctx, "", source)
		return primaryWay{source, err, way}, nil
	})
	return way, way.source == source
}

// mustReconnect reports whether a streaming standby has other TLS parameters than it should.
func (e *encryption) mustReconnect(ctx context.Context, f replstate.Facts) bool {
	way, known := e.wayToPrimary(ctx, f)
	return known && way.err == nil && !way.Matches(f.Source)
}

// fix turns TLS on where it is off.
func (e *encryption) fix(ctx context.Context, c *session, f replstate.Facts) error {
	if !e.lacksTLS(f) || e.waitsAfterFailure() {
		return nil
	}
	if err := e.enable(ctx, c, f, true); err != nil {
		e.failure.Store(&tlsFailure{err, time.Now()})
		return fmt.Errorf("turn TLS on: %w", err)
	}
	e.failure.Store(nil)
	e.pg.o.Log.Info("turned ssl on, so that replication is encrypted")
	return nil
}

// setupSteps returns the step of db init that turns TLS on. A replica gets the primary's access
// rules, which are written for a server with TLS.
func (e *encryption) setupSteps(ctx context.Context, c *session, p database.Plan, f replstate.Facts) []database.Step {
	if !e.lacksTLS(f) {
		return nil
	}
	text := "set ssl = on to encrypt replication, with a new certificate unless a configured one works"
	keepsClients := p.Data || p.Kept
	if rules, _ := e.conns.access().PlanForTLS(ctx, c); keepsClients && rules.Changed { // the step reports an error
		text += "; change the hostssl and hostnossl lines in " + rules.Path + ", so that the same clients can log in"
	}
	return []database.Step{{Text: text, Do: e.conns.with(func(c *session, ctx context.Context) error {
		return e.enable(ctx, c, f, keepsClients)
	})}}
}

func (e *encryption) enable(ctx context.Context, c *session, f replstate.Facts, keepsClients bool) error {
	if keepsClients {
		if err := e.prepareRules(ctx, c, f); err != nil {
			return err
		}
	}
	return servertls.Server{
		Data:     e.pg.data(),
		Generate: func() (servercert.Pair, error) { return servercert.New(e.certifiedAddresses()) },
		Alter: func(ctx context.Context, statements ...string) error {
			return e.pg.exclusively(ctx, func() error { return c.Reload(ctx, statements...) })
		},
		Handshake: func(ctx context.Context) error {
			return e.awaitTLS(ctx, pgsql.SplitList(f.Settings["listen_addresses"]))
		},
	}.Enable(ctx, c)
}

// prepareRules makes the access rules treat clients with TLS as they have treated them without. A
// standby keeps its rules if the operator has set up TLS on the primary: they are meant for that.
func (e *encryption) prepareRules(ctx context.Context, c *session, f replstate.Facts) error {
	rules, err := e.conns.access().PlanForTLS(ctx, c)
	if err != nil || !rules.Changed {
		return err
	}
	if f.Standby() && f.Source["user"] == pgrole.Name {
		way, err := e.conns.tryReplication(ctx, "", f.Follows())
		if err != nil || way.Served != nil && !servercert.IsOwn(way.Served) {
			return err
		}
	}
	e.pg.o.Log.Warn("changing the hostssl and hostnossl lines, so that the same clients can log in with ssl on",
		"file", rules.Path)
	return e.conns.access().Write(ctx, c, rules.File)
}

// awaitTLS tries for a moment after a refusal, because the reload may still be under way.
func (e *encryption) awaitTLS(ctx context.Context, listen []string) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	began := time.Now()
	return poll.Until(ctx, func() (bool, error) {
		err := e.pg.handshake(ctx, listen, &tls.Config{InsecureSkipVerify: true}) // it sends nothing
		return !errors.Is(err, logincheck.ErrNoTLS) || time.Since(began) > 500*time.Millisecond, err
	})
}

// certifiedAddresses are those at which clients reach any member, since the replicas get a copy.
func (e *encryption) certifiedAddresses() (all []netip.Addr) {
	if o := e.pg.o.Account; o != nil {
		all = slices.Clone(o.VIPs)
		for _, m := range o.Members {
			all = append(all, m.Address.Addr())
		}
	}
	return all
}

// ignoreSSL keeps the setting ssl from being compared with other members', where solevip sets it.
func ignoreSSL(all []database.Setting) {
	for i := range all {
		all[i].Local = all[i].Local || strings.EqualFold(all[i].Name, "ssl")
	}
}
