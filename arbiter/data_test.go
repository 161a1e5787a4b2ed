package arbiter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestANodeTellsOfItsServers(t *testing.T) {
	n := Node{Servers: Servers(map[string]Served{
		"db": {RunID: "7.1", Note: "follows\ndb1"}, "down": {Note: "it doesn't start"}, "odd": {RunID: "two words"},
	})}
	for group, want := range map[string]Served{"db": {RunID: "7.1", Note: "follows db1"}, "down": {Note: "it doesn't start"}, "odd": {}} {
		if got, is := n.Server(group); !is || got != want {
			t.Errorf("%s: %+v, %v, want %+v", group, got, is, want)
		}
	}
	if got, is := n.Server("d"); is {
		t.Errorf("a server that nobody told of: %+v", got)
	}
	many := map[string]Served{}
	for i := range 250 {
		many[fmt.Sprintf("group-%03d", i)] = Served{RunID: "7.1", Note: strings.Repeat("why ", 70)}
	}
	n = Node{Servers: Servers(many)}
	if got, _ := n.Server("group-249"); got.RunID != "7.1" || len(n.Servers) > maxServers+250*40 {
		t.Errorf("group-249: %+v, %d bytes in all", got, len(n.Servers))
	}
}

func TestANoteIsNoNewRunID(t *testing.T) {
	text := func(group, runID, note string) string {
		return Servers(map[string]Served{group: {RunID: runID, Note: note}})
	}
	was := text("db", "7.1", "follows")
	for other, same := range map[string]bool{
		text("db", "7.1", "lags"): true, text("db", "7.2", "follows"): false, text("db", "", "down"): false, text("nfs", "7.1", "follows"): false, "": false,
	} {
		if SameRunIDs(was, other) != same {
			t.Errorf("%q and %q: the same lives should be %v", was, other, same)
		}
	}
}

// After the backup somebody else may have written, or the writer went on alone.
func TestARestoredLedgerTrustsNobodysData(t *testing.T) {
	a := Boot{Node: "a", Kernel: "k1", Incarnation: "i"}
	backup := Record{
		Version: 2, Nodes: map[string]Node{"a": {Boot: a, Renewals: 7, Knows: 2}, "b": {Boot: Boot{Node: "b", Kernel: "k2", Incarnation: "i"}}},
		Groups: map[string]Group{"db": {Epoch: 3, Holder: a, Addresses: "10.0.0.1", Data: Data{Primary: "a", Epoch: 3, Standby: "b", RunID: "b1", LossAccepted: "ann: filled"}}},
	}
	r := Restored(backup, "db")
	for _, node := range []string{"a", "b"} {
		if err := r.MayWrite("db", node, "b1"); err == nil || !strings.Contains(err.Error(), "in which a was the primary") {
			t.Errorf("%s may write: %v", node, err)
		}
	}
	r, err := Apply(r, Release{Group: "db", Boot: a, Epoch: r.Groups["db"].Epoch})
	if err != nil {
		t.Fatal(err)
	}
	take := Take{Group: "db", Boot: a, Protection: ProtectFence, Addresses: "10.0.0.1", Seen: See(r, "db")}
	if _, err := Apply(r, take); RefusedAs(err) != Incomplete {
		t.Errorf("taken before anybody said who has the data: %v", err)
	}
	r, err = Apply(r, AcceptLoss{Node: "b", Group: "db", Epoch: r.Groups["db"].Epoch, To: "a", Operator: "ann", Reason: "it is the newest"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Apply(r, take); err != nil {
		t.Error(err)
	}
}

func TestFactsTravelOnALineOfTheirOwn(t *testing.T) {
	told := Served{RunID: "7.1", Note: "follows", Copy: "c1", Committed: Heartbeat{"D", 3, 40, true}, Facts: `{"up":true}`}
	text := Servers(map[string]Served{"db": told})
	if got, _ := (Node{Servers: text}).Server("db"); got != told {
		t.Errorf("%q is read as %+v", text, got)
	}
	if before := Servers(map[string]Served{"db": {RunID: "7.1", Note: "follows"}}); !strings.HasPrefix(text, before) {
		t.Errorf("an older release would read another life or note from %q", text)
	}
	told.Committed.Number, told.Facts = 41, `{"up":true,"applied":41}`
	if !SameRunIDs(text, Servers(map[string]Served{"db": told})) {
		t.Error("the next heartbeat is news")
	}
	if told.Gist = "other"; SameRunIDs(text, Servers(map[string]Served{"db": told})) {
		t.Error("another gist is no news")
	}
}

func FuzzServers(f *testing.F) {
	f.Add("db\t7.1\tfollows\ndb facts\tg\tc1\tD 3 40 true\t{}\n")
	f.Add("db facts\t\t\n")
	f.Fuzz(func(t *testing.T, text string) {
		told, _ := Node{Servers: text}.Server("db")
		if again := parseHeartbeat(told.Committed.text()); again != told.Committed {
			t.Errorf("%q has %+v, and then %+v", text, told.Committed, again)
		}
	})
}

// A node that hears nothing from the ledger goes on renewing, and its reports don't arrive.
func TestARenewalThatQuotesAnOldOneRenewsNoReport(t *testing.T) {
	boot := Boot{Node: "db1", Kernel: "k", Incarnation: "i"}
	r := Record{Version: Version, Nodes: map[string]Node{"db1": {Boot: boot, Renewals: 1}}}
	for _, renewal := range []struct {
		seen  uint64
		stale bool
	}{{1, false}, {1, true}, {3, false}} {
		var err error
		servers := Servers(map[string]Served{"db": {RunID: "a1"}})
		r, err = Apply(r, Renew{Boot: boot, Seen: renewal.seen, Servers: servers})
		if n := r.Nodes["db1"]; err != nil || n.ServersStale != renewal.stale {
			t.Errorf("after a beat that quotes %d: %+v, %v", renewal.seen, n, err)
		}
	}
}

func TestDBInitIsNoCommandForAnyNode(t *testing.T) {
	p := problem.Of(Record{}.MayWrite("db", "a", "a1"), problem.Other)
	if p.Code != problem.NotSetUp || p.Command != "" || !strings.HasSuffix(p.Remedy, "solevip db init db") {
		t.Errorf("the refusal is %#v", p)
	}
}

// The status names the operator's decision beside the primary, which may have changed since an earlier one.
func TestAttachingADatabaseIsTheLatestDecision(t *testing.T) {
	b := Boot{Node: "b", Kernel: "k1", Incarnation: "i"}
	data := Data{Primary: "b", Epoch: 9, DetachedBy: "bob", LossAccepted: "ann: a has the newest data"}
	for version, want := range map[int]string{5: data.LossAccepted, 6: "bob: db init after db detach"} {
		r := Record{Version: version, Nodes: map[string]Node{"b": {Boot: b}}, Groups: map[string]Group{"db": {Epoch: 9, Holder: b, Data: data}}}
		r, err := Apply(r, Detach{Node: "b", Group: "db", Epoch: 9, Operator: "bob", Undo: true})
		if got := r.Groups["db"].Data.LossAccepted; err != nil || got != want {
			t.Errorf("version %d: %q, %v", version, got, err)
		}
	}
}
