package proof

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// well is a pair of which everything is proved.
func well() Pair {
	return Pair{
		Serial: 7, RunID: "life",
		Primary: Side{Node: "db1", Reports: true, Fresh: true, Trusted: true, RunID: "own", Facts: Facts{
			Serial: 7, Up: true, Writable: true, Data: "D", Applied: 100, Position: "0-1-9", Waits: true, Answered: true, HasHeartbeat: true,
		}},
		Standby: Side{Node: "db2", Reports: true, Fresh: true, Trusted: true, RunID: "life", Facts: Facts{
			Serial: 7, Up: true, Data: "D", Applied: 99, Received: 99, Source: "db1", Receiving: true, Acknowledges: true, Applying: true, Advancing: true,
		}},
	}
}

// scenarios each change one thing of a pair that is well. Pairs says that a replica in this state may
// become the partner.
var scenarios = []struct {
	name   string
	change func(*Pair)
	level  Level
	why    string
	pairs  bool
}{
	{"the primary's log is off", func(p *Pair) { p.Primary.Breaks = "its log is off" }, Broken, "db1: its log is off",
		false},
	{"the standby has a filter", func(p *Pair) { p.Standby.Breaks = "it has a filter" }, Broken, "db2: it has a filter",
		false},
	{"the standby's copy was made by hand", func(p *Pair) { p.Standby.Trusted = false }, Broken, "db2 needs a rebuild",
		false},
	{"somebody changed the wait", func(p *Pair) { p.Primary.Waits = false }, Broken, "don't wait for db2", true},
	{"a backup of the standby acknowledges", func(p *Pair) { p.Primary.ForeignReplica = "10.0.0.9" }, Broken,
		"10.0.0.9", true},
	{"acknowledged heartbeats don't arrive", func(p *Pair) { p.Primary.Applied = 109 }, Broken, "has not received the last 10 s", true},

	{"the standby isn't connected", func(p *Pair) { p.Primary.Answered = false }, Silent,
		"db2 has stopped acknowledging them", true},
	{"waiting commits are killed", func(p *Pair) { p.Primary.Unanswered = true }, Silent, "db2 has stopped acknowledging them", true},
	{"the standby says that it isn't connected", func(p *Pair) { p.Standby.Receiving = false }, Silent,
		"is not replicating from db1", false},
	{"the standby follows another server", func(p *Pair) { p.Standby.Source = "" }, Silent,
		"is not replicating from db1", false},

	{"the standby's daemon is silent", func(p *Pair) { p.Standby.Fresh = false }, Unproved, "db2 has not reported",
		false},
	{"the primary's daemon is silent", func(p *Pair) { p.Primary.Fresh = false }, Unproved, "db1 has not reported",
		true},
	{"the standby has not reported yet", func(p *Pair) { p.Standby.Reports, p.Standby.Facts = false, Facts{} },
		Unproved, "is starting", true},
	{"the standby's server hangs", func(p *Pair) { p.Standby.Up = false }, Unproved, "server of db2 is not responding",
		false},
	{"the standby has not looked since the pairing", func(p *Pair) { p.Standby.Serial-- }, Unproved,
		"db2 has not reported yet that synchronous", true},
	{"the primary has not looked since the pairing", func(p *Pair) { p.Primary.Serial-- }, Unproved,
		"db1 has not reported yet that synchronous", true},
	{"the standby's server has restarted", func(p *Pair) { p.Standby.RunID = "other" }, Unproved, "has restarted",
		true},
	{"a killed commit isn't confirmed yet", func(p *Pair) { p.Primary.Unsure = "a wait was ended" }, Unproved, "db1: a wait was ended", true},
	{"the standby's table can't be read", func(p *Pair) { p.Standby.Unsure = "no table" }, Unproved, "db2: no table",
		true},
	{"the primary is closed", func(p *Pair) { p.Primary.Writable = false }, Unproved, "read-only", true},
	{"the primary's disk hangs", func(p *Pair) { p.Primary.HasHeartbeat = false }, Unproved, "does not commit", true},
	{"the standby doesn't acknowledge", func(p *Pair) { p.Standby.Acknowledges = false }, Unproved, "not synchronously",
		false},
	{"the standby's applier is paused", func(p *Pair) { p.Standby.Applying = false }, Unproved, "replay is stopped",
		true},
	{"the standby's applier waits for a lock", func(p *Pair) { p.Standby.Advancing, p.Standby.Applied = false, 96 },
		Unproved, "4 s behind, and is not advancing", true},
	{"the standby is far behind", func(p *Pair) { p.Standby.Applied = 60 }, Unproved, "40 s behind", true},
	{"the standby has another database's heartbeat", func(p *Pair) { p.Standby.Data = "E" }, Unproved,
		"not replayed a heartbeat write from db1", true},

	{"the standby fails a check", func(p *Pair) { p.Obstacle = "a bad check" }, Complete, "a bad check", true},
	{"the standby can't fence the primary", func(p *Pair) { p.Standby.Obstacle = "no fence path" }, Complete,
		"no fence path", true},
}

func TestScenarios(t *testing.T) {
	if v := Judge(well()); v != (Verdict{Level: Proved}) || WhyNotStandby(well()) != "" {
		t.Fatalf("a pair that is well is %v: %s", v.Level, v.Why)
	}
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			p := well()
			s.change(&p)
			if v := Judge(p); v.Level != s.level || !strings.Contains(v.Why, s.why) {
				t.Errorf("%v: %q, want %v: %q", v.Level, v.Why, s.level, s.why)
			}
			if why := WhyNotStandby(p); (why == "") != s.pairs {
				t.Errorf("why it can't become the standby: %q", why)
			}
		})
	}
}

func TestNoFaultHidesAnother(t *testing.T) {
	r := rand.New(rand.NewPCG(27, 0))
	for range 5000 {
		p, whole := well(), true
		var names []string
		for _, i := range r.Perm(len(scenarios))[:1+r.IntN(4)] {
			scenarios[i].change(&p)
			names, whole = append(names, scenarios[i].name), whole && scenarios[i].level == Complete
		}
		if v := Judge(p); v.Level == Proved || v.Why == "" || v.Whole() != whole {
			t.Fatalf("%q: %v: %q", names, v.Level, v.Why)
		}
	}
}

func TestAnOldReportDropsNoStandby(t *testing.T) {
	for name, change := range map[string]func(*Pair){
		"a fault that a silent daemon reported last":  func(p *Pair) { p.Standby.Breaks, p.Standby.Fresh = "a filter", false },
		"a server that is down gets its alone_after":  func(p *Pair) { p.Standby.Breaks, p.Standby.Up = "it is down", false },
		"a look from before the wait was switched on": func(p *Pair) { p.Primary.Waits, p.Primary.Serial = false, 6 },
		"a report from before it had caught up":       func(p *Pair) { p.Standby.Received, p.Standby.Serial = 3, 6 },
	} {
		p := well()
		if change(&p); Judge(p).Level != Unproved {
			t.Errorf("%s: %+v", name, Judge(p))
		}
	}
}

func TestNothingIsProvedWithoutFacts(t *testing.T) {
	if v := Judge(Pair{}); v.Whole() {
		t.Errorf("%+v", v)
	}
}

// A fact that isn't in the gist reaches other nodes up to a second late.
func TestEveryFactButTheNumbersIsNews(t *testing.T) {
	base := Facts{Applied: 1}
	for i, field := range reflect.VisibleFields(reflect.TypeFor[Facts]()) {
		changed := base
		switch v := reflect.ValueOf(&changed).Elem().Field(i); v.Kind() {
		case reflect.Bool:
			v.SetBool(true)
		case reflect.String:
			v.SetString("x")
		case reflect.Pointer:
			v.Set(reflect.New(field.Type.Elem()))
		case reflect.Struct:
			if field.Name == "Logins" {
				changed.Logins.Work = true
			} else if field.Name == "Rehearsal" {
				changed.Rehearsal.Done = true
			} else if field.Name == "Clients" {
				changed.Clients.Expected.Others = true
			} else if field.Name == "Doubts" {
				changed.Doubts.Alter.Serial = 5
			} else if field.Name == "Verification" {
				changed.Verification.Cleared = 5
			} else {
				v.FieldByName("To").SetUint(5)
			}
		case reflect.Int64:
			v.SetInt(5)
		default:
			v.SetUint(5)
		}
		routine := field.Name == "Check" || field.Name == "Applied" || field.Name == "Received" || field.Name == "Position" || field.Name == "Replication" || field.Name == "Tables"
		if news := changed.Gist() != base.Gist(); news == routine {
			t.Errorf("%s: news is %v", field.Name, news)
		}
	}
}

func TestEachCheckIsNewsWithoutAPrimary(t *testing.T) {
	first, older, next := Facts{Check: 1, CheckAge: 1}, Facts{Check: 1, CheckAge: Every}, Facts{Check: 3, CheckAge: 1}
	if first.Gist() != older.Gist() || first.Gist() == next.Gist() {
		t.Errorf("gists: %s for a check, %s for the same one later, %s for the next", first.Gist(), older.Gist(), next.Gist())
	}
}

func FuzzFacts(f *testing.F) {
	f.Add(well().Primary.String())
	f.Add(Facts{Breaks: "a\tb\nc"}.String())
	f.Add("follows")
	f.Fuzz(func(t *testing.T, text string) {
		facts, ok := Parse(text)
		again, _ := Parse(facts.String())
		if again.String() == facts.String() {
			again.Replication = facts.Replication // a pointer
		}
		if !ok && facts != (Facts{}) || again != facts || strings.ContainsAny(facts.String(), "\t\n") {
			t.Errorf("%q is %+v, and then %+v", text, facts, again)
		}
	})
}
