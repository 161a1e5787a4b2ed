package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/page"
)

func TestOnATerminalACommandHasALineOfItsOwn(t *testing.T) {
	var out strings.Builder
	printTasks(&out, "arb", []page.Task{{Text: "it is broken; then", Command: "solevip fence test db1", RunOn: "db2"}, {Text: "no command"}}, true)
	if want := "warning: it is broken; then:\n    solevip fence test db1  # on db2\nwarning: no command\n"; out.String() != want {
		t.Errorf("got %q", out.String())
	}
}

func TestAKnownLackOfFailoverOutweighsAnUnknownVerdict(t *testing.T) {
	held := func(state api.State) api.Group { return api.Group{Held: true, Verdict: api.Verdict{State: state}} }
	for other, want := range map[api.State]int{api.StateReady: api.ExitCantTell, api.StateNoFailover: api.ExitNoFailover, api.StateDown: api.ExitNotHeld} {
		if got := (api.Status{Quorum: true, Groups: []api.Group{held(api.StateUnknown), held(other)}}).FailoverExitCode(); got != want {
			t.Errorf("beside %s: %d, want %d", other, got, want)
		}
	}
}
