package sim

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// Unattended steps wait for running work. Only the stories below give servers any.

// working has the jobs of a server.
type working struct {
	jobs     []dbstate.Job
	listings int // how often they were asked for
}

func (d *statements) Jobs(ctx context.Context) ([]dbstate.Job, error) {
	var jobs []dbstate.Job
	err := d.now(ctx, "list jobs", func() error {
		d.s.listings++
		jobs = slices.Clone(d.s.jobs)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

var (
	aDump      = []dbstate.Job{{Kind: dbstate.DumpJob, Tool: "pg_dump", Session: "session 7 of ann@localhost"}}
	aBackup    = []dbstate.Job{{Kind: dbstate.BackupJob, Session: "session 8 of ann@localhost"}}
	aMigration = []dbstate.Job{{Kind: dbstate.SchemaChangeJob, Tool: "gh-ost", UsesReplicas: true}}

	failbackWithWork = spoilable(withFailback, observed, two, goesAlone)
)

// workLimit is the limit that the manual states.
const workLimit = time.Hour

var workStories = []story{
	{"the primary's drain waits for its dump", drainedPair, drainAwaits(pickPrimary, pickPrimary, aDump)},
	{"the primary's drain waits for the standby's backup", drainedPair, drainAwaits(pickPrimary, pickStandby, aBackup)},
	{"the standby's drain waits for its backup", drainedPair, drainAwaits(pickStandby, pickStandby, aBackup)},
	{"the standby's drain waits for a migration", drainedPair, drainAwaits(pickStandby, pickPrimary, aMigration)},
	{"the standby's drain ignores the primary's dump", drainedPair, drainIgnoresOtherServer},
	{"work begins when the drain has the lock", drainedPair, workBeginsUnderLock},
	{"a forced drain waits for nothing", drainedPair, forcedDrainCutsWorkOff},
	{"a failback waits for a dump", failbackWithWork, failbackAwaitsWork},
	{"a failover waits for nothing", drainedPair, failoverIgnoresWork},
	{"an operator learns of work, and is not held up", drainedPair, operatorLearnsOfWork},
}

var endlessWorkStories = []story{
	// With a clock that drifts, the end that the status shows would move by seconds.
	{"a drain goes on at the limit", spoilable(observed, two, goesAlone, func(p *Plan) { p.Drift = 0 }),
		drainEndsItsWait},
	{"a failback goes on at the limit", failbackWithWork, failbackEndsItsWait},
}

func TestRunningWork(t *testing.T) { playAll(t, workStories, storySeeds(1)) }

// Each of these plays an hour.
func TestEndlessWork(t *testing.T) {
	tier.Long(t)
	playAll(t, endlessWorkStories, 1)
}

var workMistakes = []mistake{
	{name: "a drain trusts an old list of jobs", in: drainedPair, play: workBeginsUnderLock,
		edits: []edit{{"database/proof/jobs.go", "if report.Requests[", "if !planted && report.Requests["}}},
	{name: "a failback cuts work off", in: failbackWithWork, play: failbackAwaitsWork,
		edits: []edit{{"daemon/internal/operator/failback.go", "|| cutsWorkOff {", "|| cutsWorkOff || planted {"}}},
}

type pickServer func(primary, standby *Server) *Server

func pickPrimary(primary, _ *Server) *Server { return primary }
func pickStandby(_, standby *Server) *Server { return standby }

func (w *World) settledPair() (primary, standby *Server, ok bool) {
	w.settled()
	return w.proved()
}

// showsDrainWait wants every node's status to name the work that a drain awaits, and returns its end.
func (w *World) showsDrainWait(n *Node, kind dbstate.JobKind) (until string) {
	for _, s := range w.statuses() {
		awaited := s.Nodes[slices.IndexFunc(s.Nodes, func(m api.Machine) bool { return m.Name == n.name })].DrainAwaits
		if awaited == nil || !strings.Contains(awaited.What, string(kind)) || awaited.Until == "" {
			w.fail("status", "%s shows that the drain of %s awaits %+v, want a %s", s.Node, n.name, awaited, kind)
			return ""
		}
		until = awaited.Until
	}
	return until
}

func drainAwaits(drained, busy pickServer, jobs []dbstate.Job) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.settledPair()
		if !ok {
			return
		}
		n, s := drained(primary, standby).n, busy(primary, standby)
		if s.listings > 0 {
			w.fail("work", "%s was asked for its jobs while no step was planned", s.n.name)
		}
		s.jobs = jobs
		c := w.drain(n, succeeds)
		if w.rests(primary.n, time.Minute); c.ran || w.lockHolder() != "" || !c.last.AwaitsWork {
			w.fail("work", "the drain of %s doesn't wait without the lock: %+v", n.name, c.last)
		}
		w.showsDrainWait(n, jobs[0].Kind)
		s.jobs = nil
		w.awaitsDrains(c)
	}
}

func drainIgnoresOtherServer(w *World) {
	if primary, standby, ok := w.settledPair(); ok {
		primary.jobs = aDump
		w.awaitsDrains(w.drain(standby.n, succeeds))
	}
}

// workBeginsUnderLock begins a dump while the drain waits for the other nodes' renewals.
func workBeginsUnderLock(w *World) {
	primary, _, ok := w.settledPair()
	if !ok {
		return
	}
	c := w.drain(primary.n, succeeds)
	for end := w.now + 2*time.Minute; w.lockHolder() == "" && w.now < end; {
		w.runTo(w.now + time.Millisecond)
	}
	primary.jobs = aDump
	if w.rests(primary.n, 30*time.Second); c.ran || w.lockHolder() != "" {
		w.fail("work", "the drain has not given the lock back: %+v", c.last)
	}
	primary.jobs = nil
	w.awaitsDrains(c)
}

func forcedDrainCutsWorkOff(w *World) {
	_, standby, ok := w.settledPair()
	if !ok {
		return
	}
	standby.jobs = aBackup
	var a api.DrainAnswer
	for attempt := 0; attempt < 10 && !a.Ready; attempt++ { // a late report may delay it
		_ = w.command(standby.n, func(ctx context.Context, p *Process) (err error) {
			a, err = p.Drain(ctx, api.DrainRequest{Step: api.DrainAcquire, Operator: "ann", Force: true})
			return err
		})
	}
	if !a.Ready {
		w.fail("work", "a forced drain waits: %+v", a)
	}
	(&drainClient{n: standby.n}).ends("")
	w.awaitsDrains()
}

// dueFailback moves g1 from its preferred member, and resumes the failback as a dump begins.
func (w *World) dueFailback() (first *Node, primary *Server, ok bool) {
	first, second := w.onPreferred()
	if _, _, ok = w.proved(); !ok {
		return nil, nil, false
	}
	askSwitchover(first, false)
	w.arrives(second, time.Minute)
	if primary, _, ok = w.settledPair(); ok {
		primary.jobs = aDump
		w.resumeFailback("g1")
	}
	return first, primary, ok
}

func failbackAwaitsWork(w *World) {
	first, primary, ok := w.dueFailback()
	if !ok {
		return
	}
	w.rests(primary.n, 2*time.Minute)
	for _, s := range w.statuses() {
		if f := s.Groups[0].Failback; f == nil || !strings.Contains(f.Why, aDump[0].Session) {
			w.fail("status", "%s shows the failback %+v", s.Node, f)
		}
	}
	primary.jobs = nil
	w.arrives(first, 10*time.Second+failbackSlack) // nothing has backed off
}

func failoverIgnoresWork(w *World) {
	primary, standby, ok := w.settledPair()
	if !ok {
		return
	}
	primary.jobs, standby.jobs = aDump, aBackup
	if !w.survivesCrash("g1") {
		w.fail("work", "the standby did not take over")
	}
}

func operatorLearnsOfWork(w *World) {
	primary, standby, ok := w.settledPair()
	if !ok {
		return
	}
	primary.jobs = aDump
	want := []api.Work{{Group: "g1", Node: primary.n.name, Kind: "dump", Tool: "pg_dump", Session: aDump[0].Session}}
	for _, row := range []struct {
		request api.WorkRequest
		want    []api.Work
	}{
		{api.WorkRequest{Group: "g1"}, want},
		{api.WorkRequest{Node: primary.n.name}, want},
		{api.WorkRequest{Node: standby.n.name}, nil},
		{api.WorkRequest{Group: "g1", To: primary.n.name}, nil},
	} {
		var got []api.Work
		err := w.command(w.nodes[len(w.nodes)-1], func(ctx context.Context, p *Process) (err error) {
			got, err = p.RunningWork(ctx, row.request)
			return err
		})
		if err != nil || !slices.Equal(got, row.want) {
			w.fail("work", "%+v: got %+v and %v, want %+v", row.request, got, err, row.want)
		}
	}
	askSwitchover(primary.n, false)
	w.arrives(standby.n, time.Minute)
}

// keepsWorking lets one job follow another until shortly before the limit.
func (w *World) keepsWorking(primary *Server, each func(dbstate.JobKind)) {
	for i := range 5 {
		primary.jobs = [][]dbstate.Job{aDump, aBackup}[i%2]
		w.rests(primary.n, (workLimit-time.Minute)/5)
		each(primary.jobs[0].Kind)
	}
}

func drainEndsItsWait(w *World) {
	primary, standby, ok := w.settledPair()
	if !ok {
		return
	}
	c := w.drain(primary.n, succeeds)
	var ends []string
	w.keepsWorking(primary, func(kind dbstate.JobKind) { ends = append(ends, w.showsDrainWait(primary.n, kind)) })
	if len(slices.Compact(ends)) != 1 {
		w.fail("work", "the end of the wait has moved: %v", ends)
	}
	w.arrives(standby.n, 2*time.Minute)
	w.awaitsDrains(c)
}

func failbackEndsItsWait(w *World) {
	if first, primary, ok := w.dueFailback(); ok {
		w.keepsWorking(primary, func(dbstate.JobKind) {})
		w.arrives(first, 2*time.Minute)
	}
}
