package runner

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/host/proc"
)

// primary is the part of the list that stands in the place of the addresses: the database, and then
// the hooks. The database's keeper watches its own server. A hook can't be probed, so its exit code
// is its proof.
type primary struct {
	o       *Options
	owed    bool           // it may be promoted
	started rundir.Started // the hooks that promoted it
	former  bool           // the file no longer has those hooks
}

// newPrimary decides which hook undoes the promotion by a former process.
func newPrimary(o *Options) primary {
	p := primary{o: o}
	if was := o.Former; was != nil && was.Demote.Path != "" {
		adopted := o.Database && !was.Database // the database takes the place of its hooks
		corrected := o.Demote.Path != "" && (was.Replaceable || sameProgram(was.Promote, o.Promote) || sameProgram(was.Demote, o.Demote))
		if p.renew(); !adopted && !corrected {
			p.started, p.former = *was, true
		}
	}
	p.owed = true
	return p
}

func sameProgram(a, b hook.Hook) bool { return a.Path == b.Path && slices.Equal(a.Args, b.Args) }

// renew puts the file's hooks in force, while nothing is promoted.
func (p *primary) renew() {
	*p = primary{o: p.o, started: rundir.Started{Promote: p.o.Promote, Demote: p.o.Demote, Database: p.o.Database}}
}

// exists reports whether there is a database or a hook.
func (p *primary) exists() bool { return p.o.Database || p.o.Promote.Path != "" || p.former }

func (p *primary) start(ctx context.Context, m Move, refresh func(hook.Facts) hook.Facts) Outcome {
	ctx = proc.For(ctx, p.o.Group)
	p.owed = true
	if m.Open != nil {
		if err := m.Open(ctx); err != nil {
			return Outcome{Err: err, Database: true}
		}
	}
	return Outcome{Err: p.o.Hook(ctx, p.o.Promote, "promote", refresh(m.Facts))}
}

// stop calls stopBelow first, unless the database refuses the move before that. It does nothing
// more after a start that failed further up, because a demote hook might then fail too.
func (p *primary) stop(ctx context.Context, m Move, refresh func(hook.Facts) hook.Facts, stopBelow func()) (out Outcome) {
	ctx = proc.For(ctx, p.o.Group)
	if m.Close != nil && p.owed {
		out.Kept, out.Err = m.Close(ctx, stopBelow)
		if out.Database = out.Err != nil; out.Kept {
			return out
		}
	}
	if stopBelow(); p.owed {
		out.Err = errors.Join(out.Err, p.demote(ctx, refresh(m.Facts)))
		p.owed, p.started.Replaceable = out.Err != nil, out.Err != nil
	}
	return out
}

func (p *primary) demote(ctx context.Context, f hook.Facts) error {
	if p.former {
		err := p.o.Hook(ctx, p.started.Demote, "demote", f)
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		p.o.Log.Warn("the previous demote hook was deleted, so its service is not stopped", "group", p.o.Group, "hook", p.started.Demote.Path)
	}
	return p.o.Hook(ctx, p.o.Demote, "demote", f)
}
