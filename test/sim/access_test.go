package sim

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// access is where the changed addresses or credentials of a node's next file lead.
type access struct {
	read func() (arbiter.Record, error) // nil if they are unchanged
	own  bool                           // to the node's ledger, from which the present ones are cut off
}

// nextFile is [daemon.NextConfiguration].
type nextFile struct{ p *Process }

func (f nextFile) TryLedger(ctx context.Context, accept func(arbiter.Record) error) error {
	var record arbiter.Record
	failed := daemon.ErrSameAccess
	err := f.p.wait(ctx, "tries", "the next file", func(done func()) {
		if read := f.p.n.access.read; read != nil {
			record, failed = read()
		}
		done()
	})
	if err != nil {
		return err
	}
	if failed != nil {
		return failed
	}
	return accept(record)
}

func (nextFile) CheckLinks(context.Context, bool, []string) problem.Problem { return problem.Problem{} }

// leaves is that a reload gives up the promises only for a file that reaches the node's own ledger.
func (p *Process) leaves(why error) {
	if !errors.Is(why, daemon.ErrLeft) || p.n.process != p {
		return
	}
	n, w := p.n, p.n.w
	switch {
	case n.access.own:
		n.access = access{}
		w.fix(n)
	case p.thawed > w.now-w.plan.TTL: // it may have decided before the pause
	case w.audit.onPromises(n) && len(w.audit.tenancy(p.boot).arrived) > 0:
		w.fail("G6", "%s is reloaded while it holds by promises, and its next process has no ledger", n.name)
	}
}

// regainsLedger is a holder whose file is corrected in failsafe mode, after attempts that lead to
// nothing, to a backup and to a stranger's ledger.
func regainsLedger(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	backup := w.ledger.record
	w.keeps(holder, w.plan.TTL)
	holder.cutForGood = true
	w.cutFromLedger(holder, bothWays, time.Hour)
	w.keeps(holder, w.between(w.plan.longest(), 3*w.plan.longest()))
	for _, wrong := range []func() (arbiter.Record, error){
		func() (arbiter.Record, error) { return arbiter.Record{}, errors.New("authentication failed") },
		func() (arbiter.Record, error) { return backup, nil },
		func() (arbiter.Record, error) { return arbiter.Record{Index: 1}, nil },
	} {
		holder.access = access{read: wrong}
		holder.reload()
		w.keeps(holder, 2*w.plan.TTL)
	}
	before := holder.process
	holder.access = access{own: true, read: func() (arbiter.Record, error) { return w.ledger.record, nil }}
	holder.reload()
	if w.keeps(holder, 3*w.plan.TTL) && (holder.process == before || w.audit.onPromises(holder)) {
		w.fail("story", "%s has not taken the file that gives it its ledger back", holder.name)
	}
	w.awaitsWell()
}
