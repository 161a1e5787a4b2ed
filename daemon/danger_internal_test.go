package daemon

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestDangersAreLoggedWhenTheyBeginAndEnd(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	lasts, ends := danger{"db", "blocked", "db2"}, danger{"web", "unprotected", "db2"}
	before := dangers{lasts: "no proof", ends: "no device"}
	for _, tt := range []struct {
		name    string
		is, was dangers
		want    string // what the only line has, "" for none
	}{
		{"nothing is wrong", nil, nil, ""},
		{"one lasts", dangers{lasts: "still no proof"}, dangers{lasts: "no proof"}, ""},
		{"one begins", before, dangers{lasts: "no proof"}, `"group web is unprotected" target=db2 reason="no device"`},
		{"one ends", dangers{lasts: "no proof"}, before, `"group web is unprotected no more"`},
	} {
		out.Reset()
		tt.is.report(tt.was, log, nil)
		if lines := strings.Count(out.String(), "\n"); lines > 1 || lines == 0 != (tt.want == "") || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: %s", tt.name, &out)
		}
	}
}

func TestThereIsNoFalseAllClear(t *testing.T) {
	of := func(kind string, reasons ...string) dangers {
		out := dangers{}
		for _, why := range reasons {
			out[danger{"db", kind, why}] = why
		}
		return out
	}
	db2, db3 := danger{"db", "unprotected", "db2"}, danger{"db", "unprotected", "db3"}
	var was dangers
	for _, step := range []struct {
		name string
		is   dangers
		want string // what the only line has, "" for none
	}{
		{"a risk begins", of(databaseKind, "a"), `WARN msg="group db is at risk of losing writes" reason=a`},
		{"its reason changes", of(databaseKind, "b"), `WARN msg="group db is at risk of losing writes" reason=b`},
		{"the server goes down", of(serverDownKind, "refused"), `WARN msg="this node's database server of group db is down" reason=refused`},
		{"its error changes", of(serverDownKind, "no socket"), ""},
		{"it is back, and not mended", of(databaseKind, "b"), "answers again"},
		{"a second risk", of(databaseKind, "b", "c"), "reason=c"},
		{"both are mended", nil, "at risk of losing writes no more"},
		{"one peer can't be fenced", dangers{db2: "x"}, "target=db2"},
		{"two can't", dangers{db2: "x", db3: "x"}, "target=db3"},
		{"one of them is mended", dangers{db3: "x"}, `unprotected still, but not because of this target" target=db2`},
	} {
		var out bytes.Buffer
		was = step.is.report(was, slog.New(slog.NewTextHandler(&out, nil)), nil)
		if lines := strings.Count(out.String(), "\n"); lines > 1 || lines == 0 != (step.want == "") || !strings.Contains(out.String(), step.want) {
			t.Errorf("%s: %s", step.name, &out)
		}
	}
}
