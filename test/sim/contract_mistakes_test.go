package sim

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/test/kit/contract"
)

// flaw is a mistake in one method of the simulated driver.
type flaw struct {
	name    string
	promise string // the beginning of the name of the one that must catch it
	method  string
	before  func(*Server)
	after   func(*Server)
	skips   bool // the method does nothing, and succeeds
	hides   bool // it drops its error
}

func (f flaw) isFor(p contract.Promise) bool { return strings.HasPrefix(p.Name, f.promise) }

var flaws = []flaw{
	{name: "a start is writable", promise: "a start", method: "Start",
		after: func(s *Server) { s.writable = s.runCount > 1 }},
	{name: "a start changes the copy's id", promise: "a start", method: "Start",
		after: func(s *Server) { s.copy = s.data.newCopy() }},
	{name: "a primary's start takes waiting commits back", promise: "a primary that restarts", method: "Start",
		before: func(s *Server) { s.disk = s.backup() }},
	{name: "a start discards the relay log", promise: "CatchUp applies what", method: "Start",
		before: func(s *Server) { s.received = nil }},
	{name: "a start acknowledges to the last source", promise: "CatchUp ends", method: "Start",
		before: func(s *Server) { s.n.w.plan.Reconnects = true }},
	{name: "a second crash skips a commit", promise: "a former primary that crashes", method: "Start",
		after: func(s *Server) {
			if s.runCount == 3 {
				s.skipped = slices.Clone(s.data.named("b").log[len(s.log):][:1])
			}
		}},
	{name: "a former primary loses a row", promise: "a former primary rejoins", method: "Start",
		after: func(s *Server) { s.skipped = slices.Clone(s.log[len(s.log)/2:]) }},
	{name: "a rehearsal switches the wait off", promise: "a rehearsal", method: "Rehearse",
		after: func(s *Server) { s.waits = false }},
	{name: "Census takes a replica for a client", promise: "Census", method: "Census"},
	{name: "Jobs lists nothing", promise: "Jobs", method: "Jobs", skips: true},
	{name: "Await accepts the relay log", promise: "a comparison", method: "Await", skips: true},
	{name: "Sum counts no row", promise: "a comparison", method: "Sum", skips: true},
	{name: "a replica's sums leave a row out", promise: "a comparison", method: "Sum",
		before: func(s *Server) {
			if !s.writable && len(s.Changes) == 0 {
				s.damage(archiveTable)
			}
		}},
	{name: "Signals misses a restart", promise: "Signals", method: "Signals", skips: true},
	{name: "Signals takes ordinary work for a bypass", promise: "Signals", method: "CommitHeartbeat",
		after: func(s *Server) { s.countBypass(false) }},
	{name: "Kill does nothing", promise: "Kill", method: "Kill", skips: true},
	{name: "AwaitExit doesn't wait", promise: "Kill", method: "AwaitExit", skips: true},
	{name: "AwaitExit succeeds without a server", promise: "Kill", method: "AwaitExit", hides: true},
	{name: "Check waits for a frozen server", promise: "a frozen", method: "Check"},
	{name: "Follow discards the relay log", promise: "Follow", method: "Follow",
		before: func(s *Server) { s.source = nil }},
	{name: "Follow always acknowledges", promise: "Follow", method: "Follow",
		after: func(s *Server) { s.acknowledges = true }},
	{name: "Follow hides errant transactions", promise: "errant", method: "Follow", hides: true},
	{name: "Follow removes errant transactions", promise: "errant", method: "Follow",
		after: func(s *Server) {
			if s.source == nil {
				s.skipped = slices.Clone(s.log[len(s.log)-1:])
			}
		}},
	{name: "a replica takes its tail for the primary's later commits", promise: "a member that is cut off",
		method: "Follow", before: func(s *Server) {
			if from := s.lastSource; from != nil && from.writable && len(s.log) <= len(from.log) {
				s.skipped = slices.Clone(from.log[common(s.log, from.log):len(s.log)])
				s.log = slices.Clone(from.log[:len(s.log)])
			}
		}},
	{name: "commits wait with a timeout", promise: "EnableSync makes", method: "EnableSync",
		after: func(s *Server) { s.n.w.after(400*time.Millisecond, s.unwait) }},
	{name: "EnableSync makes commits wait before the standby is near", promise: "EnableSync fails",
		method: "EnableSync",
		before: func(s *Server) { s.waits = true }},
	{name: "EnableSync lets every replica acknowledge", promise: "EnableSync lets", method: "EnableSync",
		after: func(s *Server) { s.data.named("c").acknowledges = true }},
	{name: "DisableSync leaves commits waiting", promise: "DisableSync", method: "DisableSync",
		before: func(s *Server) { s.commits = nil }},
	{name: "CatchUp skips the relay log", promise: "CatchUp applies all", method: "CatchUp",
		before: func(s *Server) { s.received = nil }},
	{name: "CatchUp goes on acknowledging", promise: "CatchUp ends", method: "CatchUp",
		after: func(s *Server) {
			if s.lastSource != nil {
				s.follow(s.lastSource, true)
			}
		}},
	{name: "Promote doesn't wait", promise: "Promote", method: "Promote", after: (*Server).unwait},
	{name: "Drain does nothing", promise: "Drain refuses", method: "Drain", skips: true},
	{name: "Demote does nothing", promise: "UndoDemote", method: "Demote", skips: true},
	{name: "Demote spares a frozen server", promise: "a frozen", method: "Demote", skips: true},
	{name: "Demote releases waiting commits", promise: "Demote acknowledges", method: "Demote",
		before: (*Server).unwait},
	{name: "every Demote kills", promise: "a cancelled", method: "Demote",
		after: func(s *Server) { s.die("is killed") }},
	{name: "UndoDemote does nothing", promise: "UndoDemote", method: "UndoDemote", skips: true},
	{name: "UndoDemote works after a restart", promise: "Kill", method: "UndoDemote",
		before: func(s *Server) { s.demoted = true }},
	{name: "a heartbeat writes nothing", promise: "a heartbeat", method: "CommitHeartbeat",
		after: func(s *Server) { clear(s.data.heartbeats) }},
	{name: "a heartbeat doesn't wait", promise: "a heartbeat", method: "CommitHeartbeat", before: (*Server).unwait},
	{name: "AwaitApplied doesn't wait", promise: "a switchover", method: "AwaitApplied", skips: true},
	{name: "Replace deletes the old data first", promise: "Replace", method: "Replace",
		before: func(s *Server) { s.log, s.ended = nil, 0 }},
	{name: "Replace accepts half a copy", promise: "Replace", method: "Replace", hides: true},
}

// TestContractCatchesMistakes also requires a mistake for each promise that applies here.
func TestContractCatchesMistakes(t *testing.T) {
	for _, f := range flaws {
		if !slices.ContainsFunc(contract.Promises, f.isFor) {
			t.Errorf("%s: no promise begins with %q", f.name, f.promise)
		}
	}
	for _, p := range contract.Promises {
		t.Run(p.Name, func(t *testing.T) {
			p.SkipIfInapplicable(t, simulatedSubject)
			own := slices.DeleteFunc(slices.Clone(flaws), func(f flaw) bool { return !f.isFor(p) })
			if len(own) == 0 {
				t.Error("no mistake shows that it can fail")
			}
			for _, f := range own {
				err := checkPromise(t, p, 1, f)
				if t.Logf("%s: %.200v", f.name, err); err == nil {
					t.Errorf("not caught: %s", f.name)
				}
			}
		})
	}
}

// flawed is the simulated driver with a member's flaw.
type flawed struct {
	*statements
	m *contractMember
}

func (f flawed) do(method string, right func() error) (err error) {
	flaw := f.m.flaw
	if flaw.method != method {
		return right()
	}
	if flaw.before != nil {
		err = f.m.change(context.Background(), flaw.before)
	}
	if !flaw.skips {
		err = errors.Join(err, right())
	}
	if flaw.after != nil {
		err = errors.Join(err, f.m.change(context.Background(), flaw.after))
	}
	if flaw.hides {
		return nil
	}
	return err
}

func (f flawed) Check(ctx context.Context) dbstate.State {
	s := f.statements.Check(ctx)
	if f.m.flaw.method == "Check" && s.Process == dbstate.ProcessRuns {
		time.Sleep(time.Second)
	}
	return s
}

func (f flawed) Start(ctx context.Context, role database.Role) error {
	return f.do("Start", func() error { return f.statements.Start(ctx, role) })
}

func (f flawed) Rehearse(ctx context.Context, clients []dbstate.Client) (found []dbstate.Finding, _ error) {
	err := f.do("Rehearse", func() (err error) { found, err = f.statements.Rehearse(ctx, clients); return err })
	return found, err
}

func (f flawed) Jobs(ctx context.Context) (jobs []dbstate.Job, _ error) {
	err := f.do("Jobs", func() (err error) { jobs, err = f.statements.Jobs(ctx); return err })
	return jobs, err
}

func (f flawed) Census(ctx context.Context, withCounters bool) (dbstate.Census, error) {
	c, err := f.statements.Census(ctx, withCounters)
	if f.m.flaw.method == "Census" && len(c.Sessions) > 0 {
		c.Sessions[0].Exempt = false
	}
	return c, err
}

func (f flawed) Kill(ctx context.Context) error {
	return f.do("Kill", func() error { return f.statements.Kill(ctx) })
}

func (f flawed) AwaitExit(ctx context.Context) error {
	return f.do("AwaitExit", func() error { return f.statements.AwaitExit(ctx) })
}

func (f flawed) Follow(ctx context.Context, primary dbstate.Peer, acknowledges bool) error {
	return f.do("Follow", func() error { return f.statements.Follow(ctx, primary, acknowledges) })
}

func (f flawed) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	return f.do("EnableSync", func() error { return f.statements.EnableSync(ctx, standby) })
}

func (f flawed) DisableSync(ctx context.Context) error {
	return f.do("DisableSync", func() error { return f.statements.DisableSync(ctx) })
}

func (f flawed) CatchUp(ctx context.Context) (s dbstate.State, err error) {
	err = f.do("CatchUp", func() (err error) { s, err = f.statements.CatchUp(ctx); return err })
	return s, err
}

func (f flawed) Promote(ctx context.Context, wait bool) error {
	return f.do("Promote", func() error { return f.statements.Promote(ctx, wait) })
}

func (f flawed) Drain(ctx context.Context) error {
	return f.do("Drain", func() error { return f.statements.Drain(ctx) })
}

func (f flawed) Demote(ctx context.Context, patient bool) error {
	return f.do("Demote", func() error { return f.statements.Demote(ctx, patient) })
}

func (f flawed) UndoDemote(ctx context.Context) error {
	return f.do("UndoDemote", func() error { return f.statements.UndoDemote(ctx) })
}

func (f flawed) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (at string, err error) {
	err = f.do("CommitHeartbeat", func() (err error) { at, err = f.statements.CommitHeartbeat(ctx, h); return err })
	return at, err
}

func (f flawed) Replace(ctx context.Context, from io.Reader) error {
	return f.do("Replace", func() error { return f.statements.Replace(ctx, from) })
}

func (f flawed) OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (database.StandbyWatch, error) {
	watch, err := f.statements.OpenStandbyWatch(ctx, standby)
	return flawedWatch{watch, f}, err
}

type flawedWatch struct {
	database.StandbyWatch
	f flawed
}

func (w flawedWatch) AwaitApplied(ctx context.Context) error {
	return w.f.do("AwaitApplied", func() error { return w.StandbyWatch.AwaitApplied(ctx) })
}

func (f flawed) Signals(ctx context.Context, token string) (s dbstate.Signals, err error) {
	err = f.do("Signals", func() (err error) { s, err = f.statements.Signals(ctx, token); return err })
	return s, err
}

func (f flawed) Source() verify.Source { return flawedSource{f.statements.Source(), f} }

type flawedSource struct {
	verify.Source
	f flawed
}

func (s flawedSource) Await(ctx context.Context, position string) (bool, error) {
	applied := true
	err := s.f.do("Await", func() (err error) { applied, err = s.Source.Await(ctx, position); return err })
	return applied, err
}

func (s flawedSource) Sum(ctx context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	sums := make([]verify.Sums, len(pieces))
	err := s.f.do("Sum", func() (err error) { sums, err = s.Source.Sum(ctx, pieces); return err })
	return sums, err
}
