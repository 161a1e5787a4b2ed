package report

import (
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestAMissingKeyIsPlacedAtItsNearestParent(t *testing.T) {
	for path, want := range map[string]Position{"a.b": {3, 5}, "a.b[2].c": {3, 5}, "a.bc": {2, 1}, "z": {1, 1}} {
		var r Report
		r.Mark("a", Position{2, 1})
		r.Mark("a.b", Position{3, 5})
		r.Error(path, "is wrong", "")
		if got := r.Entries(Error)[0].Position; got != want {
			t.Errorf("%s is at %v, want %v", path, got, want)
		}
	}
}

func TestAnErrorCountsForItsParentsOnly(t *testing.T) {
	var r Report
	r.Error("a.list[1].key", "is wrong", "")
	r.Warn("b", "is odd", "")
	r.Add(Error, "c", problem.Other, nil)
	for path, want := range map[string]bool{
		"a": true, "a.list": true, "a.list[1].key": true,
		"a.li": false, "a.list[0]": false, "a.list[1].key.below": false, "b": false, "c": false,
	} {
		if r.HasError(path) != want {
			t.Errorf("HasError(%s) is %v", path, !want)
		}
	}
}

func TestAGroupMayHaveTheNameOfASection(t *testing.T) {
	for path, want := range map[string]string{
		"groups.database.instances[0]": "database/instances", "groups.database": "database/",
		"groups.dotted.name.hooks": "/groups", "notify[0].groups": "/notify",
	} {
		var r Report
		r.Mark("groups.database", Position{1, 1})
		r.Warn(path, "is odd", "")
		if e := r.Entries(Warning)[0]; e.Group+"/"+e.Section != want {
			t.Errorf("%s: %s/%s, want %s", path, e.Group, e.Section, want)
		}
	}
}

func TestAMutedKeyGetsNoSecondProblem(t *testing.T) {
	var r Report
	r.Error("a", "first", "")
	r.MuteFailedKeys()
	r.Error("a", "muted", "")
	r.Warn("a", "muted", "")
	r.Error("a.b", "first", "")
	r.Error("a.b", "second", "")
	if r.Count(Error) != 3 || r.Count(Warning) != 0 {
		t.Errorf("errors %v, warnings %v", r.Entries(Error), r.Entries(Warning))
	}
}

func TestDivertedErrorsLeaveTheReport(t *testing.T) {
	var r Report
	r.Error("before", "is wrong", "")
	got := r.DivertErrors(func() {
		r.Error("inside", "is wrong", "")
		r.Warn("inside", "is odd", "")
	})
	r.Error("after", "is wrong", "")
	if len(got) != 1 || got[0].Key != "inside" || r.HasError("inside") || r.Count(Error) != 2 || r.Count(Warning) != 1 {
		t.Errorf("diverted %v, kept %v", got, r.Entries(Error))
	}
}

func TestClean(t *testing.T) {
	var r Report
	r.Error("a.b", "is wrong", "")
	if r.Clean("a", func() {}) {
		t.Error("clean despite an earlier error")
	}
	if r.Clean("c", func() { r.Warn("c", "is odd", "") }) {
		t.Error("clean despite a new warning")
	}
	if !r.Clean("c", func() {}) {
		t.Error("not clean after an earlier warning")
	}
}
