package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/golden"
)

var (
	silent     = api.Problem{Code: "node-silent", Node: "db2", What: "db2 is silent", Remedy: "start it", Command: "systemctl start solevip", RunOn: "db2"}
	underWay   = api.Problem{Code: "under-way", What: "it is moving to db2"}
	ready      = api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"}
	alone      = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: silent}
	barred     = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: api.Problem{Code: "node-barred", What: "db2 came back"}}
	stopped    = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: api.Problem{Code: problem.ServerStopped}}
	noClients  = api.Verdict{State: api.StateNoFailover, Cause: api.Problem{Code: problem.ClientsMissing}}
	settling   = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: underWay, Passing: true}
	moving     = api.Verdict{State: api.StateDown, Cause: underWay, Passing: true}
	broken     = api.Verdict{State: api.StateDown, Cause: api.Problem{Code: "promote-failed", Node: "db1", What: "the promote hook fails on db1"}}
	noQuorum   = api.Verdict{State: api.StateUnknown, Cause: api.Problem{Code: "no-quorum"}}
	vrrpHolder = api.Verdict{State: api.StateUnknown, UpOn: "db1", Passing: true}
)

// spell is a verdict for some seconds.
type spell struct {
	api.Verdict
	seconds int
}

// watcher looks at groups once a second.
type watcher struct {
	*Teller
	second int
	like   Judged
}

func newWatcher(node string, witnesses ...Witness) *watcher {
	return &watcher{Teller: NewTeller("orders", node, "x1"), like: Judged{Group: "db", Witnesses: witnesses}}
}

func (w *watcher) observe(groups ...Judged) []Event {
	now := time.Duration(w.second) * time.Second
	w.second++
	return w.Verdicts(noon.Add(now), now, groups)
}

func (w *watcher) see(spells ...spell) (events []Event) {
	for _, s := range spells {
		for range s.seconds {
			w.like.Verdict = s.Verdict
			events = append(events, w.observe(w.like)...)
		}
	}
	return events
}

func timeline(events []Event) string {
	var out []string
	for _, e := range events {
		out = append(out, fmt.Sprintf("%s@%.0f", e.Kind, e.At.Sub(noon).Seconds()))
	}
	return strings.Join(out, " ")
}

func TestAVerdictIsAnEventOnceItHasLasted(t *testing.T) {
	for _, tt := range []struct {
		name       string
		startDelay time.Duration
		spells     []spell
		want       string
	}{
		{"a start", 0, []spell{{noQuorum, 5}, {broken, 15}, {alone, 20}, {ready, 300}}, ""},
		{"a start with a delay", time.Minute, []spell{{broken, 65}, {ready, 300}}, ""},
		{"a start that fails", 0, []spell{{broken, 300}}, "down@45"},
		{"a backup waits for its delay", time.Minute, []spell{{ready, 1}, {alone, 70}, {ready, 300}}, ""},
		{"a slow switchover", 0, []spell{{ready, 1}, {moving, 50}, {broken, 1}, {settling, 50}, {ready, 300}}, ""},
		{"a move that hangs", 0, []spell{{ready, 1}, {moving, 300}, {ready, 300}}, "down@121 recovered@311"},
		{"a restart of the backup", 0, []spell{{ready, 1}, {alone, 25}, {ready, 5}, {alone, 25}, {ready, 300}}, ""},
		{"a failover, and the node's return", 0, []spell{{ready, 1}, {moving, 9}, {alone, 100}, {settling, 10}, {ready, 300}}, "no-failover@40 recovered@130"},
		{"a start that is tried again and again", 0, append([]spell{{ready, 1}}, slices.Repeat([]spell{{broken, 3}, {moving, 1}}, 99)...), "down@14"},
		{"an outage ends by steps", 0, []spell{{ready, 1}, {broken, 20}, {alone, 40}, {ready, 20}}, "down@11 no-failover@51 recovered@71"},
		{"a recovery that doesn't last", 0, []spell{{ready, 1}, {broken, 20}, {ready, 5}, {broken, 300}}, "down@11"},
		{"an upgrade of the standby", 0, []spell{{ready, 1}, {stopped, 80}, {alone, 20}, {ready, 300}}, ""},
		{"a standby that stays stopped", 0, []spell{{ready, 1}, {stopped, 300}}, "no-failover@121"},
		{"missing clients", 0, []spell{{ready, 1}, {noClients, 60}, {ready, 20}}, "no-failover@1 recovered@71"},
		{"and no standby", 0, []spell{{ready, 1}, {alone, 40}, {noClients, 60}}, "no-failover@31 no-failover@41"},
		{"another cause", 0, []spell{{ready, 1}, {alone, 40}, {barred, 300}}, "no-failover@31 no-failover@101"},
		{"a verdict that keeps changing", 0, append([]spell{{ready, 1}}, slices.Repeat([]spell{{broken, 5}, {alone, 5}}, 13)...), "down@121"},
		{"no quorum is no verdict, and no all-clear", 0, []spell{{ready, 1}, {noQuorum, 200}, {broken, 20}, {noQuorum, 200}, {broken, 200}}, "down@211"},
		{"the holder of a vrrp group", 0, []spell{{vrrpHolder, 200}, {broken, 20}, {vrrpHolder, 200}}, "down@210 recovered@230"},
	} {
		w := newWatcher("db1")
		w.like.StartDelay = tt.startDelay
		if got := timeline(w.see(tt.spells...)); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestOneNodeSendsAVerdict(t *testing.T) {
	all := []Witness{{"db1", "a"}, {"db2", "b"}, {"arb", "c"}}
	rebooted := []Witness{{"db1", "d"}, {"db2", "b"}, {"arb", "c"}}
	for _, tt := range []struct {
		name          string
		verdict       api.Verdict
		before, after []Witness
		nodes         []string
		want          string
	}{
		{"the first", alone, all, all, nil, "db1 no-failover, db1 recovered"},
		{"not the one in trouble", broken, all, all, nil, "db2 down, db2 recovered"},
		{"the first that has the target", alone, all, all, []string{"arb"}, "arb no-failover, arb recovered"},
		{"the one in trouble, if no other has the target", broken, all, all, []string{"db1"}, "db1 down, db1 recovered"},
		{"a node that is back knows nothing of it", barred, all[1:], all, nil, "db2 no-failover, db2 recovered"},
		{"the sender has booted since", barred, all, rebooted, nil, "db1 no-failover, db2 recovered"},
	} {
		var sent []string
		for _, self := range tt.before {
			w := newWatcher(self.Node, tt.before...)
			events := w.see(spell{tt.verdict, 60})
			if w.like.Witnesses = tt.after; slices.Contains(tt.after, self) {
				events = append(events, w.see(spell{ready, 60})...)
			}
			for _, e := range events {
				if (tt.nodes == nil || slices.Contains(tt.nodes, self.Node)) && e.Mine(tt.nodes...) {
					sent = append(sent, e.Node+" "+e.Word())
				}
			}
		}
		if got := strings.Join(sent, ", "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestHundredsOfGroupsWithOneCauseAreOneMail(t *testing.T) {
	w, mail := newWatcher("db1"), NewLane(ToPeople(0, time.Minute, time.Hour))
	groups := make([]Judged, 500)
	for second := range 100 {
		for i := range groups { // they find out within five seconds
			if groups[i] = (Judged{Group: fmt.Sprint("g", i), Verdict: ready}); second > i/100 {
				groups[i].Verdict = alone
			}
		}
		for _, e := range w.observe(groups...) {
			mail.Put(0, e)
		}
	}
	events, missed := mail.Take(0)
	subject, body := Letter(events, missed)
	if want := "[orders] g0 and 499 other groups are up on db1; no failover is possible: db2 is silent"; subject != want || missed > 0 || mail.Len() != 1 {
		t.Errorf("%d events, %d missed: %s", mail.Len(), missed, subject)
	}
	if !strings.Contains(body, " g498 g499\n") {
		t.Errorf("the last groups are not named:\n%s", body)
	}
}

func TestWordsOfAVerdict(t *testing.T) {
	events := newWatcher("db1").see(spell{alone, 60}, spell{broken, 20}, spell{ready, 20})
	var b strings.Builder
	for _, e := range events {
		fmt.Fprintf(&b, "%s\n", e.JSON())
		if e.KeepalivedState() != "" {
			t.Errorf("keepalived's scripts would run for %s", e.Kind)
		}
	}
	subject, body := Letter(events, 0)
	golden.Compare(t, "testdata/verdict.txt", fmt.Sprintf("%s\nSubject: %s\n\n%s", b.String(), subject, body))
}

func TestAVerdictFitsIntoAPipeAndItsCommandIsNeverCut(t *testing.T) {
	for _, filler := range []string{`"`, "\u2028", "\n"} {
		long := strings.Repeat(filler, 5000)
		v := api.Verdict{State: api.StateDown, Cause: api.Problem{Code: "other", What: long, Remedy: long, Command: "rm " + long, RunOn: long}}
		if e := newWatcher("db1").see(spell{v, 60})[0]; len(e.JSON()) >= LongestLine || e.Command != "" {
			t.Errorf("%q: a line of %d bytes with the command %q", filler, len(e.JSON()), e.Command)
		}
	}
}

// The daemon reports the verdict as unknown while a drained node is away.
func TestBriefFaultsAroundAnUnknownVerdictDontAddUp(t *testing.T) {
	drained := api.Verdict{State: api.StateUnknown}
	if got := timeline(newWatcher("db1").see(spell{ready, 5}, spell{alone, 5}, spell{drained, 300}, spell{alone, 5}, spell{ready, 60})); got != "" {
		t.Error(got)
	}
}
