package sim

import (
	"flag"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/sim/exception"
)

var (
	seeds      = flag.Uint64("sim.seeds", tier.Size[uint64](9, 40), "how many histories to run of each kind")
	from       = flag.Uint64("sim.from", 1, "the first seed")
	step       = flag.Uint64("sim.step", 1, "play every so many-th seed only: the others are for other processes")
	trace      = flag.Bool("sim.trace", false, "print the whole history of each seed")
	oneMistake = flag.String("sim.mistake", "", "look for this planted mistake alone; a pattern")
)

func TestMain(m *testing.M) { replay.Main(m, exception.ReportIfVerbose) }

// kind is a kind of world: a protection, and what is different there.
type kind struct {
	name       string
	protection arbiter.Protection
	bend       func(*Plan)
}

var kinds = []kind{
	{"fence", arbiter.ProtectFence, func(*Plan) {}},
	{"lease", arbiter.ProtectLease, func(*Plan) {}},
	{"watchdogs", arbiter.ProtectFence, withWatchdogs},
	{"databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		p.Renames, p.Reloads = p.Seed%7 == 0, p.Seed%2 == 0
	}},
	{"renames under fence", arbiter.ProtectFence, func(p *Plan) { p.Renames = true }},
	{"renames under lease", arbiter.ProtectLease, func(p *Plan) { p.Renames = true }},
	{"changes under fence", arbiter.ProtectFence, changes},
	{"changes under lease", arbiter.ProtectLease, changes},
	{"virtual databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		p.Virtual, p.Strict = true, 0
	}},
	{"stopped and detached databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		p.Stops, p.Detaches, p.Faults = p.Seed%4 != 0, p.Seed%2 == 0, p.Faults/2
	}},
	{"databases and blunders", arbiter.ProtectFence, func(p *Plan) {
		withBlunders(p)
		p.Displaces = p.Seed%7 < 3
	}},
	{"stuck hooks under fence", arbiter.ProtectFence, withStuckHooks},
	{"stuck hooks under lease", arbiter.ProtectLease, withStuckHooks},
	{"a ledger that moves", arbiter.ProtectFence, moves},
	{"slow reconnections", arbiter.ProtectFence, reconnections},
	{"databases that ail", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		ails(p)
	}},
	{"services under fence", arbiter.ProtectFence, withServices},
	{"services under lease", arbiter.ProtectLease, withServices},
	{"edited services under fence", arbiter.ProtectFence, withEdits},
	{"edited services under lease", arbiter.ProtectLease, withEdits},
	{"services and databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		withServices(p)
	}},
	{"failsafe under fence", arbiter.ProtectFence, withAbsences},
	{"failsafe under lease", arbiter.ProtectLease, func(p *Plan) {
		withAbsences(p)
		p.Virtual = p.Seed%4 < 2
		if p.Seed%5 < 2 {
			four(p)
		}
	}},
	{"failsafe and watchdogs", arbiter.ProtectFence, func(p *Plan) {
		withWatchdogs(p)
		withAbsences(p)
	}},
	{"failsafe and databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		withAbsences(p)
		p.Virtual, p.Strict = p.Seed%4 == 0, 0
	}},
	{"databases and replacements", arbiter.ProtectFence, withReplacements},
	{"databases under lease", arbiter.ProtectLease, withDeposals},
	{"databases and standby-detached", arbiter.ProtectFence, withDeposals},
	{"a rollout of lease", arbiter.ProtectLease, withRollout},
	{"a rollout of standby-detached", arbiter.ProtectFence, withRollout},
	{"failback under fence", arbiter.ProtectFence, withFailback},
	{"failback under lease", arbiter.ProtectLease, withFailback},
	{"failback of databases", arbiter.ProtectFence, func(p *Plan) {
		withDatabases(p)
		withFailback(p)
	}},
	{"failback of services", arbiter.ProtectFence, func(p *Plan) {
		withServices(p)
		withFailback(p)
	}},
	{"databases that differ", arbiter.ProtectFence, withDifferences},
	{"databases that differ under lease", arbiter.ProtectLease, withDifferencesAndDeposals},
	{"members that vote", arbiter.ProtectFence, func(p *Plan) {
		voting(p)
		p.Virtual, p.Mostly = true, crash
	}},
}

// changes is a world in which files, releases and run directories are not the same everywhere.
func changes(p *Plan) {
	p.TTLs, p.Reloads, p.StaleFiles, p.AddressConflicts = p.Seed%2 == 0, true, p.Seed%5 < 2, true
	p.Renames, p.Releases = p.Seed%4 == 1, p.Seed%4 == 2
}

// withDatabases is a world in which the first group has a database behind it, with clients that write all the time. In some of
// them writes wait for as long as there is one copy only.
func withDatabases(p *Plan) {
	p.Databases, p.Liars, p.Guessers, p.Maintenances = true, false, false, p.Maintenances/5
	p.Mostly, p.Never = []int{0, crash, cutOff}[p.Seed%3], p.Seed%5 == 0
}

// withBlunders is a world in which people spoil a database's pair, and less else goes wrong.
func withBlunders(p *Plan) {
	withDatabases(p)
	p.Blunders, p.Faults, p.Orders = true, p.Faults/6, 0
	p.Prompt, p.Rewinds, p.Reloads = p.Seed%4 != 0, p.Seed%2 == 0, true
}

// withWatchdogs is a world in which nodes have watchdogs, whose reset is accepted as evidence, and
// BMCs often don't answer.
func withWatchdogs(p *Plan) {
	p.Watchdogs, p.DeadBMC, p.HeldUp = true, 60, 5
	p.DogTime = time.Second + time.Duration(p.Seed%3)*250*time.Millisecond
	p.Orders, p.Maintenances, p.Strict, p.Manual, p.Liars = 0, 0, 0, false, false
	p.DeadMan = p.Seed%2 == 0 // what hangs hangs
}

func (k kind) plan(seed uint64) Plan {
	p := PlanOf(seed, k.protection)
	k.bend(&p)
	return p
}

// idle reports whether the histories of a kind were too kind to tell anything.
func (k kind) idle(c Count) bool {
	switch {
	case k.plan(0).Preempt:
		return c.Failbacks == 0
	case k.plan(0).Differences > 0:
		return c.Differed == 0 || c.Rebuilt == 0 || c.TakenOver == 0
	case k.plan(0).Unfenced:
		return c.Deposed == 0
	case k.plan(0).Absences > 0 && c.Held == 0:
		return true
	case k.plan(0).Watchdogs:
		return c.Resets == 0 || c.Assumed == 0
	case k.plan(0).Moves:
		return c.Moved == 0 || c.Shots == 0
	case k.plan(0).Replacements > 0:
		return c.Replaced == 0 || c.MovedToThird == 0
	case k.plan(0).Ails:
		return c.Yielded == 0 || c.TakenOver == 0
	case k.plan(0).Blunders:
		return c.Promised == 0 || c.Blunders == 0 || c.Rebuilt == 0 || c.TakenOver == 0
	case k.protection == arbiter.ProtectLease:
		return c.Expired == 0
	}
	return c.Shots == 0 || c.Failed == 0
}

// So many kinds must meet every [situation] of their sort between them.
const (
	kindsWithServices = 6
	kindsWithAbsences = 4
	kindsUnfenced     = 5
)

// mostFailures ends a kind. A long run goes on after the first, which may hide others.
const mostFailures = 5

// TestGuarantees runs many histories and wants every guarantee in all of them.
func TestGuarantees(t *testing.T) {
	met, played, absent, deposing := map[situation]int{}, 0, 0, 0
	for i, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			if k.plan(0).hasServices() {
				played++
			}
			if k.plan(0).Unfenced {
				deposing++
			} else if k.plan(0).Absences > 0 {
				absent++
			}
			sum, failed := Count{}, 0
			for seed := *from; seed < *from+*seeds && failed < mostFailures; seed += *step {
				if special := i > 1; special && *seeds > 1 && (seed / *step + uint64(i))%3 > 0 {
					continue // each seed has its turn in some of them
				}
				w := run(t, k.mixed(seed), tracer(), stormAndVerdicts)
				if w.Found != "" {
					failed++
					t.Error(w.report(t))
				}
				sum.add(w.audit.Count)
				for s, times := range w.audit.met {
					met[s] += times
				}
			}
			t.Logf("%d seeds: %+v", *seeds, sum)
			if *seeds / *step >= 100 && k.idle(sum) {
				t.Error("hardly anything happened")
			}
		})
	}
	t.Logf("situations: %v", met)
	if missed := unmet(failsafeSituations, met); absent == kindsWithAbsences && *seeds / *step >= 40 && len(missed) > 0 {
		t.Errorf("no history with failsafe has met these situations: %q", missed)
	}
	if missed := unmet(unfencedSituations, met); deposing == kindsUnfenced && *seeds / *step >= 400 && len(missed) > 0 {
		t.Errorf("no history without a power fence has met these situations: %q", missed)
	}
	if missed := unmet(serviceSituations(), met); played == kindsWithServices && *seeds / *step >= 40 && len(missed) > 0 {
		t.Errorf("no history with services has met these situations: %q", missed)
	}
}

// TestRareHistories plays those that once broke a guarantee, far beyond the usual seeds.
func TestRareHistories(t *testing.T) {
	rare := map[string][]uint64{
		"fence":                  {3757, 7674},
		"watchdogs":              {6422},
		"renames under fence":    {10529, 1516, 19030},
		"databases":              {10398, 15318, 17634},
		"virtual databases":      {31, 4190},
		"databases and blunders": {35, 89, 700, 3220, 7088},
		"changes under fence":    {2124, 4321, 4560, 6390, 9804, 12048},
		"changes under lease":    {6562, 17146},

		"services under fence":        {2768},
		"services under lease":        {2278},
		"edited services under fence": {2058, 2106, 2478},
		"edited services under lease": {2216, 3218, 3398},
	}
	mixed := map[string][]uint64{
		"changes under fence":            {79010484},
		"edited services under fence":    {768},
		"edited services under lease":    {592, 81010276},
		"databases and blunders":         {7101995, 78011363, 78011915},
		"databases":                      {77011783},
		"virtual databases":              {77010255, 79010588, 79011831},
		"databases under lease":          {7100155, 78010425, 80011184},
		"services and databases":         {79011411, 79011572, 79011633},
		"services under fence":           {61030199},
		"services under lease":           {8100327},
		"stuck hooks under fence":        {7101463},
		"failsafe under fence":           {7101270, 8100144},
		"databases and standby-detached": {7101813, 78010590},
		"a rollout of lease":             {78011938, 79010423},
		"a rollout of standby-detached":  {7100647, 7101703, 80010422},
	}
	for _, k := range kinds {
		for _, seed := range mixed[k.name] {
			if w := run(t, k.mixed(seed), tracer(), stormAndVerdicts); w.Found != "" {
				t.Errorf("%s, %s", k.name, w.report(t))
			}
		}
		for _, seed := range rare[k.name] {
			if w := run(t, k.plan(seed), tracer(), (*World).storm); w.Found != "" {
				t.Errorf("%s, %s", k.name, w.report(t))
			}
		}
	}
}

func (c *Count) add(o Count) {
	c.Binds, c.Takes, c.Shots, c.Orders = c.Binds+o.Binds, c.Takes+o.Takes, c.Shots+o.Shots, c.Orders+o.Orders
	c.Assumed, c.Resets, c.PoweredOn = c.Assumed+o.Assumed, c.Resets+o.Resets, c.PoweredOn+o.PoweredOn
	c.Failed, c.Expired, c.Lies = c.Failed+o.Failed, c.Expired+o.Expired, c.Lies+o.Lies
	c.Writes, c.Paired, c.TakenOver = c.Writes+o.Writes, c.Paired+o.Paired, c.TakenOver+o.TakenOver
	c.Ready, c.NoFailover, c.Down = c.Ready+o.Ready, c.NoFailover+o.NoFailover, c.Down+o.Down
	c.Witnessed, c.Cycled, c.Yielded = c.Witnessed+o.Witnessed, c.Cycled+o.Cycled, c.Yielded+o.Yielded
	c.Detached, c.Attached, c.Held = c.Detached+o.Detached, c.Attached+o.Attached, c.Held+o.Held
	c.Refused, c.Replaced, c.MovedToThird = c.Refused+o.Refused, c.Replaced+o.Replaced, c.MovedToThird+o.MovedToThird
	c.Promised, c.Blunders, c.Excused = c.Promised+o.Promised, c.Blunders+o.Blunders, c.Excused+o.Excused
	c.Rebuilt, c.Rewound, c.LossAccepted = c.Rebuilt+o.Rebuilt, c.Rewound+o.Rewound, c.LossAccepted+o.LossAccepted
	c.Summed, c.Differed = c.Summed+o.Summed, c.Differed+o.Differed
	c.Deposed, c.Failbacks = c.Deposed+o.Deposed, c.Failbacks+o.Failbacks
	c.Unfenced, c.Maintained, c.Moved = c.Unfenced+o.Unfenced, c.Maintained+o.Maintained, c.Moved+o.Moved
}
