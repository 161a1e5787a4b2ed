package arbiter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func failover(group string, epoch uint64) Change {
	return Change{
		At: 1_797_000_000_000, Groups: []string{group}, Count: 1, Epoch: epoch, From: "db1", To: "db2",
		Why: "db1 stopped responding", Evidence: PowerOffVerified, WaitMS: 3130, FenceMS: 900, PromoteMS: 40,
	}
}

func TestAReasonCannotAddAFieldOrALineToTheHistory(t *testing.T) {
	c := failover("db", 7)
	c.Failures, c.Failure, c.Partial, c.DemoteMS = 2, "the hook\tsaid\r\nno", true, 5
	got := HistoryOf(c, failover("web", 8)).Changes()
	c.Failure = "the hook said no"
	if d := cmp.Diff([]Change{c, failover("web", 8)}, got); d != "" {
		t.Error(d)
	}
}

func TestTheHistoryKeepsTheNewestChangesOnce(t *testing.T) {
	r := Record{Version: Version, Nodes: map[string]Node{"db2": {}}}
	for epoch := range uint64(500) {
		c := Publish{Node: "db2", History: HistoryOf(failover("mysql", epoch))}
		var err error
		if r, err = Apply(r, c); err != nil {
			t.Fatal(err)
		}
		if _, err := Apply(r, c); RefusedAs(err) != Stale {
			t.Fatalf("the same again: %v", err)
		}
	}
	kept := Restored(r).History.Changes()
	if len(r.History) > maxHistory || len(kept) < 80 || kept[0].Epoch != uint64(500-len(kept)) {
		t.Errorf("%d bytes, %d changes: %+v", len(r.History), len(kept), kept)
	}
	short, _ := Apply(r, Publish{Node: "db2", Short: true})
	if h := short.History; len(h) > shortHistory || len(h.Changes()) < 20 || !strings.HasSuffix(string(r.History), string(h)) {
		t.Errorf("the short history is:\n%s", h)
	}
}

func TestThousandsOfGroupsAreOneChange(t *testing.T) {
	all := failover("first", 1)
	for i := range 2499 {
		c := failover(fmt.Sprint("g", i), 1)
		c.PromoteMS = int64(i % 1000)
		all.Merge(c)
	}
	if h := HistoryOf(all); all.Count != 2500 || all.PromoteMS != 999 || len(h) > 2*maxNames {
		t.Errorf("%q", h)
	}
	other := failover("other", 1)
	other.To = "db3"
	if all.Merge(other) || all.Merge(failover("first", 3)) {
		t.Error("another move was merged")
	}
}

func TestWhatCannotBePublished(t *testing.T) {
	r := Record{Version: 1, Nodes: map[string]Node{"a": {}}}
	for name, c := range map[string]Publish{
		"an unknown node": {Node: "b", Findings: "x"},
		"long findings":   {Node: "a", Findings: strings.Repeat("x", MaxFindings+1)},
		"a long history":  {Node: "a", History: History(strings.Repeat("x\n", maxHistory))},
		"half a line":     {Node: "a", History: "x"},
	} {
		if _, err := Apply(r, c); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func FuzzHistory(f *testing.F) {
	f.Add(string(HistoryOf(failover("db", 1))))
	f.Fuzz(func(t *testing.T, text string) {
		for _, c := range History(text).Changes() {
			got := HistoryOf(c).Changes()
			if len(got) != 1 || got[0].At != c.At || got[0].DownMS() != c.DownMS() || got[0].Failure != Brief(c.Failure) {
				t.Errorf("%+v came back as %+v", c, got)
			}
		}
	})
}

func TestAFailoverKeepsItsPosition(t *testing.T) {
	gtids := strings.Repeat("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5,", 9) + "0-1-2"
	c := Change{Groups: []string{"orders"}, Count: 1, From: "db1", To: "db2", Kind: "failover", Fork: gtids}
	if got := HistoryOf(c).Changes(); len(got) != 1 || got[0].Fork != gtids {
		t.Errorf("the history has %+v", got)
	}
	other := c
	if other.Groups, other.Fork = []string{"web"}, ""; other.Merge(c) {
		t.Error("a merge has lost the position")
	}
}
