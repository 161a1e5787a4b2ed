package lasterror

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func file(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("customer-%d-orders", i))
	}
	return names
}

// travel packs failures, and unpacks them as a node with another file does.
func travel(t *testing.T, failed map[string]Last, from, to []string) map[string]Last {
	t.Helper()
	b, err := json.Marshal(Pack(from, failed))
	var p Packed
	if err != nil || len(b) > MaxBytes || json.Unmarshal(b, &p) != nil {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	return p.Unpack(to)
}

func promote(detail string) problem.Failure {
	return problem.Failure{Step: problem.StepPromote, Detail: detail}
}

func TestManyGroupsThatFailAlikeArriveWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	names := file(2000)
	for name, last := range map[string]func(group string) Last{
		"all the same":       func(string) Last { return Last{Start: promote("exit status 1: no")} },
		"each with its name": func(g string) Last { return Last{Start: promote("can't start " + g + ".service")} },
		"a start and its stop": func(string) Last {
			return Last{promote("no"), problem.Failure{Step: problem.StepDemote, Detail: "busy"}}
		},
		"any half of them": func(string) Last {
			return []Last{{}, {Start: promote(strings.Repeat("long ", 60))}}[random.IntN(2)]
		},
	} {
		failed := map[string]Last{}
		for _, g := range names {
			if l := last(g); l != (Last{}) {
				failed[g] = l
			}
		}
		if got := travel(t, failed, names, names); !maps.Equal(got, failed) {
			t.Errorf("%s: %d of %d groups arrived, the first as %+v", name, len(got), len(failed), got[names[0]])
		}
		if got := Problems("db1", failed); len(got) > 2 || got[0].Group != "" {
			t.Errorf("%s: %d problems, the first %+v", name, len(got), got[0])
		}
	}
}

func TestErrorsThatAllDifferKeepTheirStepAndAnExample(t *testing.T) {
	names, failed := file(500), map[string]Last{}
	for i, g := range names {
		failed[g] = Last{Start: promote(fmt.Sprintf("port %d: %s", i, strings.Repeat("<", 280)))}
	}
	got := travel(t, failed, names, names)
	for _, g := range names {
		if f := got[g].Start; f.Step != problem.StepPromote || !strings.Contains(f.Detail, "for example") {
			t.Fatalf("%s: %+v", g, f)
		}
	}
}

func TestAnotherFileBlamesNoWrongGroup(t *testing.T) {
	names, failed := file(100), map[string]Last{}
	for _, g := range names[:50] {
		failed[g] = Last{Start: promote("many")}
	}
	failed[names[99]] = Last{Start: promote("one")}
	got := travel(t, failed, names, append(file(100), "added"))
	if want := map[string]Last{names[99]: failed[names[99]]}; !maps.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add("exit status 1", []byte{1, 2})
	f.Add("\x1b[2J\n\t", newList(file(9)).bits(file(3)))
	f.Fuzz(func(t *testing.T, detail string, bits []byte) {
		p := Packed{File: newList(file(9)).id, Entries: []entry{{Step: problem.StepBind, Detail: detail, Bits: bits}}}
		for _, last := range p.Unpack(file(9)) {
			if strings.ContainsAny(last.Start.Detail, "\x1b\n\t") {
				t.Errorf("not printable: %q", last.Start.Detail)
			}
		}
	})
}
