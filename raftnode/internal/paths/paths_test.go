package paths

import (
	"maps"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

const lasting = 3 * time.Second

var (
	start = time.Unix(1000, 0)
	file  = map[string]string{"a": "a:1", "b": "b:1", "c": "c:1"}
)

func TestAFormerAddressIsKeptUntilTheNewOneIsConfirmed(t *testing.T) {
	b := NewBook("a", file, map[string]string{"b": "old:1", "gone": "gone:1"}, lasting)
	b = NewBook("a", file, b.Known(), lasting) // a restart
	if got := b.Known(); b.Former("b") != "old:1" || !maps.Equal(got, map[string]string{"a": "a:1", "b": "old:1"}) {
		t.Errorf("b was at %q; known: %v", b.Former("b"), got)
	}
	for _, name := range []string{"b", "c", "gone"} {
		if b.Confirm(name); b.Former(name) != "" {
			t.Errorf("%s is confirmed, and was at %q", name, b.Former(name))
		}
	}
	if got := b.Known(); !maps.Equal(got, file) {
		t.Errorf("known: %v", got)
	}
}

func TestTheOwnAddressIsConfirmedWhenAllPeersUseIt(t *testing.T) {
	for name, row := range map[string]struct {
		c      Report
		former string
	}{
		"c uses it too":           {Report{"a": {Address: "a:1"}}, ""},
		"c has the old file":      {Report{"a": {Address: "old:1"}}, "old:1"},
		"c falls back":            {Report{"a": {Address: "a:1", Former: "old:1"}}, "old:1"},
		"c gets no answer":        {Report{"a": {Address: "a:1", Fails: true}}, "old:1"},
		"c runs an older release": {nil, "old:1"},
	} {
		b := NewBook("a", file, map[string]string{"a": "old:1"}, lasting)
		b.Round(start, map[string]Report{"b": {"a": {Address: "a:1"}}, "c": row.c}, "", nil)
		if got := b.Former("a"); got != row.former {
			t.Errorf("%s: former address %q", name, got)
		}
	}
}

func TestOnlyARunningNodeIsCalledUnreachable(t *testing.T) {
	const fromA = "c is running, but can't be reached at c:1 from a"
	fails := Path{Address: "c:1", Fails: true}
	for name, row := range map[string]struct {
		fromB   Path
		leader  string
		relayed Report
		want    string
	}{
		"nobody hears of c":          {fails, "b", nil, ""},
		"b reaches it":               {Path{Address: "c:1"}, "b", nil, fromA},
		"the leader doesn't":         {Path{Address: "c:1"}, "a", nil, fromA + ", so it doesn't count for the quorum"},
		"it calls b":                 {Path{Address: "c:1", Fails: true, Calls: true}, "", nil, fromA + " and b"},
		"it answers through a relay": {fails, "c", Report{}, fromA + " and b"},
	} {
		b, got := NewBook("a", file, nil, 0), ""
		b.Round(start, map[string]Report{"b": {"c": row.fromB}}, row.leader, row.relayed)
		for _, p := range b.Problems() {
			got += p.What
		}
		if got != row.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestAFaultIsReportedOnlyWhileItHasLasted(t *testing.T) {
	b := NewBook("a", file, nil, lasting)
	const faulty, reported = "xxx.xxxxx.", ".......xx." // one round a second
	for i := range faulty {
		answers := map[string]Report{"b": {"c": {Address: "c:1", Fails: faulty[i] == 'x'}}, "c": nil}
		b.Round(start.Add(time.Duration(i)*time.Second), answers, "", nil)
		if got := b.Problems(); (len(got) > 0) != (reported[i] == 'x') {
			t.Errorf("second %d: %v", i, got)
		}
	}
}

func TestOnlyARecentCallAfterTheFailureCounts(t *testing.T) {
	for called, want := range map[[2]time.Duration]bool{
		{-time.Second, time.Second}:          false,
		{time.Second, lasting}:               true,
		{time.Second, time.Second + lasting}: false,
	} {
		b := NewBook("a", file, nil, lasting)
		b.Round(start, map[string]Report{}, "", nil)
		b.Called(start.Add(called[0]), "b")
		if p := b.Report(start.Add(called[1]))["b"]; !p.Fails || p.Calls != want {
			t.Errorf("called at %v, reported at %v: %+v", called[0], called[1], p)
		}
	}
}

func TestANodeAtItsFormerAddressIsToBeReloaded(t *testing.T) {
	b := NewBook("a", file, map[string]string{"c": "old:1"}, 0)
	b.Round(start, map[string]Report{"b": nil, "c": nil}, "a", nil)
	if all := b.Problems(); len(all) != 1 || all[0].RunOn != "c" || all[0].Command != problem.Solevip("reload") {
		t.Errorf("%#v", all)
	}
}
