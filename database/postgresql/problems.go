package postgresql

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/subscriptions"
	"github.com/solevip/solevip/internal/problem"
)

// problems lists the problems that concern this server alone. With an error the list is incomplete.
func (p *probe) problems(ctx context.Context, c *session, f replstate.Facts) ([]dbstate.Problem, error) {
	out := settings.Problems(f)
	if f.Standby() {
		out = append(out, f.StandbyProblems()...)
	} else if names := f.Settings["synchronous_standby_names"]; names != "" && f.Awaited() == nil {
		out = append(out, dbstate.Problem{
			Code:   problem.UnsafeSetting,
			Text:   "synchronous_standby_names is " + pgsql.Quote(names) + ", and solevip didn't set that",
			Remedy: "ALTER SYSTEM SET synchronous_standby_names = ''; SELECT pg_reload_conf()", Warns: true,
		})
	}
	out = slices.Concat(out, p.archive.problems(ctx, c), p.drainProblems())
	out = append(out, local.LowDisks(p.pg.directories())...)
	exempt, err1 := p.exemptions.Problems(ctx, c, f)
	mistakes, err2 := settings.FileProblems(ctx, c, f)
	return slices.Concat(out, exempt, mistakes, p.pg.programs.Missing(), p.checkRare(ctx, c, f)), cmp.Or(err1, err2)
}

// checkSubscriptions asks for the fix of a primary's asynchronous subscriptions. That costs the
// standby nothing, and a locked catalog only leaves it to a later check.
func checkSubscriptions(ctx context.Context, c *session, state *dbstate.State) {
	if names, _ := subscriptions.ListAsynchronous(ctx, c); len(names) > 0 {
		state.Due = append(state.Due, dbstate.SyncSubscriptions)
		state.Problems = append(state.Problems, dbstate.Problem{
			Code: problem.BeingFixed,
			Text: "solevip sets synchronous_commit = on for these subscriptions: " + strings.Join(names, ", "),
		})
	}
}

// checkSlots takes a connection only while it needs one, because it may wait for the primary.
func (p *probe) checkSlots(ctx context.Context, f replstate.Facts, state *dbstate.State) {
	found := p.slots.Check(ctx, p.conns.checks, f)
	state.Slots, state.Problems = found.Slots, append(state.Problems, found.Problems...)
	if found.Due {
		state.Due = append(state.Due, dbstate.SyncSlots)
	}
}

const rareEvery = 5 * time.Second

// rareProblems caches the problems that rarely change.
type rareProblems struct {
	at    time.Time
	found []dbstate.Problem
}

func (p *probe) checkRare(ctx context.Context, c *session, f replstate.Facts) []dbstate.Problem {
	p.mu.Lock()
	old := p.rare
	p.mu.Unlock()
	if !old.at.IsZero() && time.Since(old.at) < rareEvery {
		return old.found
	}
	found, err := slots.Problems(ctx, c, f, p.slots.Copies())
	lacksConnect, err2 := pgrole.LacksConnect(ctx, c)
	if err != nil || err2 != nil {
		return old.found
	}
	if lacksConnect && !f.Standby() {
		found = append(found, dbstate.Problem{Code: problem.BeingFixed, Text: "solevip grants CONNECT on the database postgres to " + pgrole.Name, Fixable: true})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rare = rareProblems{time.Now(), found}
	return found
}

// drainProblems reports a drain that has outlasted its switchover, on the old primary or after the
// daemon died.
func (p *probe) drainProblems() []dbstate.Problem {
	if !p.pg.autoconf().Draining() {
		return nil
	}
	return []dbstate.Problem{{Code: problem.BeingFixed, Text: "default_transaction_read_only is on for a switchover; solevip turns it off afterwards", Fixable: true}}
}

// unitProblems reports a drop-in that is missing, or of an older release.
func (p *probe) unitProblems() []dbstate.Problem {
	if p.pg.o.Control != "" {
		return nil
	}
	u := unit.Named(p.pg.o.Unit)
	return append(u.Missing(u.DropIn()), u.Outdated(u.DropIn(), p.pg.o.Data)...)
}

// nameCheck is the primary's answer about the name of this standby.
type nameCheck struct {
	at       time.Time
	source   netip.AddrPort
	name     string
	failed   bool
	outdated bool
}

// nameOutdated reports whether this standby must reconnect under another name. It asks the primary
// at each check, and less often while that fails.
func (p *probe) nameOutdated(ctx context.Context, f replstate.Facts) bool {
	source, who := f.Follows(), f.Source["application_name"]
	check := p.nameCheck.Last()
	if source.IsValid() && (!check.failed || check.source != source || time.Since(check.at) > standbys.RecheckEvery) {
		check = p.nameCheck.Get(ctx, p.reads, peerQuery("name"), func(ctx context.Context) (nameCheck, error) {
			var d standbys.NameUse
			err := p.conns.onPrimary(ctx, source, func(there *session) (err error) {
				d, err = standbys.ReadNameUse(ctx, there, f.Note.RunID, who)
				return err
			})
			return nameCheck{time.Now(), source, who, err != nil, d.Awaited != "" && d.Awaited != who || d.Awaited == "" && d.Connections > 1}, nil
		})
	}
	return check.outdated && check.source == source && check.name == who
}
