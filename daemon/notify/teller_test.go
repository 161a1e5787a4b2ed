package notify

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/golden"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// story is what a node db2 of the cluster orders sees, and what it tells of it.
type story struct {
	*Teller
	at  time.Time
	out strings.Builder
	all []Event
}

func newStory() *story { return &story{Teller: NewTeller("orders", "db2", "x1"), at: noon} }

func (s *story) told(what string, events []Event) {
	s.at = s.at.Add(time.Second)
	fmt.Fprintf(&s.out, "# %s\n", what)
	for _, e := range events {
		fmt.Fprintf(&s.out, "%s\n", e.JSON())
		if lines := e.KeepalivedLines(); lines != nil {
			fmt.Fprintf(&s.out, "  keepalived: %s\n", strings.Join(lines, ", "))
		}
	}
	s.all = append(s.all, events...)
}

func (s *story) group(what string, g api.Group) {
	g.Name, g.Instances = "mysql", []api.Instance{{Name: "front", Priority: 100}, {Name: "back", Priority: 90}}
	s.told(what, s.Group(s.at, g))
}

func fence(state, outcome string, at int) api.Fence {
	f := api.Fence{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, State: state, Outcome: outcome, Method: "ipmi 10.1.0.5", At: fmt.Sprint(at)}
	if state == "failed" {
		f.Detail = "no answer within 5s"
	}
	return f
}

func TestTeller(t *testing.T) {
	s := newStory()
	backup := api.Group{Role: Backup, Epoch: 7, Holder: "db1", Reason: "db1 holds the group and renews its lease"}
	s.told("the first look at the ledger: what is there is old", s.Ended(s.at, []api.Fence{fence("failed", "unknown", 1)}))
	s.told("no quorum yet: none was lost", s.Quorum(s.at, false, ""))
	s.told("a quorum: as it should be", s.Quorum(s.at, true, ""))
	s.group("the daemon begins as a backup", backup)
	s.group("nothing new", backup)
	claiming := api.Group{Role: Claiming, Epoch: 8, Holder: "db2", Previous: "db1", Reason: "fencing db1"}
	s.group("the holder is silent", claiming)
	s.told("it failed", s.Ended(s.at, []api.Fence{fence("failed", "unknown", 1), fence("failed", "unknown", 3)}))
	blocked := claiming
	blocked.Blocked = "fencing db1 failed (unknown)"
	s.group("so the group is blocked", blocked)
	s.told("it failed again, in the same way", s.Ended(s.at, []api.Fence{fence("failed", "unknown", 3), fence("failed", "unknown", 4)}))
	s.told("another node's fence is told by that node", s.Ended(s.at, []api.Fence{fence("failed", "unknown", 4), {Target: "db3", By: "db1", State: "off"}}))
	s.told("it worked", s.Ended(s.at, []api.Fence{fence("failed", "unknown", 4), fence("off", "off", 5)}))
	held := api.Group{Role: Holder, Epoch: 8, Holder: "db2", Previous: "db1", Evidence: "power-off-verified", Reason: "holding"}
	s.group("the group is held", held)
	s.told("no fence path to db1", s.Unprotected(s.at, "mysql", []string{"no fence path to db1 works (ipmi: no answer)"}))
	s.told("still none", s.Unprotected(s.at, "mysql", []string{"no fence path to db1 works (ipmi: no answer)"}))
	s.told("it works again", s.Unprotected(s.at, "mysql", nil))
	s.told("an alarm", []Event{s.Alarm(s.at, "mysql", "group mysql: 10.0.0.9 claims to be active\nwith priority 255")})
	s.told("a maintenance", []Event{s.Maintenance(s.at, true, "ann", "new switch", 30*time.Minute)})
	s.told("its end", []Event{s.Maintenance(s.at, false, "ann", "", 0)})
	s.told("the ledger is out of reach", s.Quorum(s.at, false, "2 of 3 nodes don't answer"))
	s.told("and back", s.Quorum(s.at, true, ""))
	again := held
	again.Epoch = 10
	s.group("lost and taken again between two looks: the epoch tells", again)
	s.group("a check fails", api.Group{Role: Fault, Epoch: 11, Holder: "", Previous: "db2", Reason: "mysql: read_only is ON"})
	s.told("an operator vouches for db1", s.Ended(s.at, []api.Fence{{Target: "db1", By: "db2", State: "off", Evidence: "operator-attested", Operator: "ann", Reason: "unplugged", At: "9"}}))
	s.told("and lets it back", s.Ended(s.at, []api.Fence{{Target: "db1", By: "db2", State: "lifted", Operator: "ann", At: "10"}}))
	s.told("a machine gets its power back", s.Ended(s.at, []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, State: "on", Outcome: "on", Method: "ipmi 10.1.0.5", At: "11"}}))
	s.told("or not", s.Ended(s.at, []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, State: "left-off", Outcome: "not-on", Detail: "no answer within 5s", At: "12"}}))
	s.told("the daemon ends", s.Stopped(s.at))
	golden.Compare(t, "testdata/story.txt", s.out.String())

	keys := map[string]bool{}
	for _, e := range s.all {
		keys[e.Key] = true
	}
	if len(keys) != len(s.all) {
		t.Errorf("%d keys for %d events: %v", len(keys), len(s.all), slices.Sorted(maps.Keys(keys)))
	}
}

func TestAnotherRunOfTheDaemonHasOtherKeys(t *testing.T) {
	a, b := NewTeller("orders", "db2", "x1").Alarm(noon, "", "x"), NewTeller("orders", "db2", "x2").Alarm(noon, "", "x")
	if a.Key == b.Key {
		t.Errorf("both have %s", a.Key)
	}
}

// What keepalived tells in the same situations: seen of its version 2.2.7.
func TestKeepalivedsWords(t *testing.T) {
	one, two := []api.Instance{{Name: "VI_1", Priority: 150}}, []api.Instance{{Name: "VI_1", Priority: 150}, {Name: "VI_2", Priority: 140}}
	rows := []struct {
		name string
		e    Event
		want string
	}{
		{"an instance becomes active", Event{Kind: RoleChanged, Role: Holder, Was: Backup, Instances: one}, `INSTANCE "VI_1" MASTER 150`},
		{"a sync group too", Event{Kind: RoleChanged, Group: "G1", Role: Holder, Was: Claiming, Instances: two}, `INSTANCE "VI_1" MASTER 150,INSTANCE "VI_2" MASTER 140,GROUP "G1" MASTER 0`},
		{"it begins as a backup", Event{Kind: RoleChanged, Role: Backup, Instances: one}, `INSTANCE "VI_1" BACKUP 150`},
		{"it has a fault", Event{Kind: RoleChanged, Role: Fault, Was: Holder, Instances: one}, `INSTANCE "VI_1" FAULT 150`},
		{"it stops", Event{Kind: RoleChanged, Role: Stopped, Was: Holder, Instances: one}, `INSTANCE "VI_1" STOP 150`},
		{"a claim is a backup's, who is one already", Event{Kind: RoleChanged, Role: Claiming, Was: Backup, Instances: one}, ``},
		{"a claim in vain changes nothing", Event{Kind: RoleChanged, Role: Backup, Was: Claiming, Instances: one}, ``},
		{"a claim ends a fault", Event{Kind: RoleChanged, Role: Claiming, Was: Fault, Instances: one}, `INSTANCE "VI_1" BACKUP 150`},
		{"lost and taken again", Event{Kind: RoleChanged, Role: Holder, Was: Holder, Instances: one}, `INSTANCE "VI_1" MASTER 150`},
		{"a fence is nothing that keepalived knows", Event{Kind: Fenced, Instances: one}, ``},
	}
	for _, row := range rows {
		if got := strings.Join(row.e.KeepalivedLines(), ","); got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}

func TestLineFitsIntoAPipe(t *testing.T) {
	teller := NewTeller(strings.Repeat("c", 64), strings.Repeat("n", 63), "1700000000000000000")
	var in []api.Instance
	for range 255 {
		in = append(in, api.Instance{Name: strings.Repeat("i", 32), Priority: 254})
	}
	for _, filler := range []string{`"`, `\`, "<", "\x00", "\xff", "\u2028", "日"} {
		long := strings.Repeat(filler, 5000)
		events := teller.Group(noon, api.Group{
			Name: strings.Repeat("g", 32), Role: Holder, Epoch: 1 << 63, Holder: strings.Repeat("h", 63), Previous: strings.Repeat("p", 63),
			Evidence: "power-off-verified", Reason: long, Blocked: long, Instances: in,
		})
		events = append(events, teller.Ended(noon, nil)...)
		events = append(events, teller.Ended(noon, []api.Fence{{Target: long, By: strings.Repeat("n", 63), State: "failed", Outcome: long, Method: long, Detail: long, Operator: long, Reason: long}})...)
		for _, e := range events {
			if n := len(e.JSON()) + 1; n > LongestLine {
				t.Errorf("%q: a line of %d bytes", filler, n)
			}
			if strings.ContainsAny(string(e.JSON()), "\n\r") {
				t.Errorf("%q: a line has a break", filler)
			}
		}
		teller.fences = nil
		teller.groups = map[string]api.Group{}
	}
}

func TestLetter(t *testing.T) {
	s := newStory()
	s.group("begins", api.Group{Role: Backup, Epoch: 7, Holder: "db1", Reason: "db1 holds the group and renews its lease"})
	s.told("", s.Unprotected(s.at, "mysql", []string{"no fence path to db1 works (ipmi: no answer)"}))
	s.group("takes over", api.Group{Role: Holder, Epoch: 8, Holder: "db2", Previous: "db1", Evidence: "released", Reason: "holding"})
	var b strings.Builder
	for _, n := range []int{1, 3} {
		subject, body := Letter(s.all[:n], n-1)
		fmt.Fprintf(&b, "Subject: %s\n\n%s\n--\n", subject, body)
	}
	golden.Compare(t, "testdata/letter.txt", b.String())
}

func TestAFailoverEventHasTheFork(t *testing.T) {
	c := api.Change{Kind: api.ChangeFailover, From: "db1", To: "db2", Fork: "0-1-42"}
	events := newStory().Changed(noon, "mysql", c)
	if len(events) != 1 || !strings.Contains(string(events[0].JSON()), `"fork":"0-1-42"`) {
		t.Errorf("the events are %+v", events)
	}
}
