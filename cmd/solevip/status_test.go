package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/page"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

func TestOnATerminalACommandHasALineOfItsOwn(t *testing.T) {
	tasks := []page.Task{
		{Text: "it is broken; then", Command: "solevip fence test db1", RunOn: "db2"}, {Text: "no command"},
	}
	t.Setenv("NO_COLOR", "1")
	got, err := showOnTerminal(func(terminal *os.File) error {
		var c cobra.Command
		c.SetOut(terminal)
		cli.FitToTerminal(&c)
		printTasks(c.OutOrStdout(), "arb", tasks)
		return nil
	})
	const want = "warning: it is broken; then:\n    solevip fence test db1  # on db2\nwarning: no command\n"
	if got != want || err != nil {
		t.Errorf("got %q, %v", got, err)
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

func TestTheTableSaysWhyThisNodeHasNoVIP(t *testing.T) {
	for want, g := range map[string]api.Group{
		"db1 has the VIP and renews its lease":                     {Role: "backup"},
		"db2 can't take over: eth0 is down":                        {Role: "fault", Reason: "eth0 is down"},
		"db1 keeps the VIP without a quorum (failsafe mode)":       {Role: "backup", Failsafe: true},
		"db1 keeps the node port without a quorum (failsafe mode)": {Role: "backup", Failsafe: true, NodePort: 5000},
		"switchover in progress from db1 to db2":                   {Role: "backup", Next: "db2"},
	} {
		g.Holder, g.Verdict = "db1", api.Verdict{State: api.StateNoFailover, UpOn: "db1"}
		if got := reason(api.Status{Node: "db2"}, g); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheStatusOfAReadOnlyVIPAgreesWithItsVerdict(t *testing.T) {
	const why = "the VIP belongs on the standby"
	s := api.Status{
		Node: "db1", Quorum: true, Nodes: []api.Machine{{Name: "db1", Ineligible: map[string]string{"readers": why}}, {Name: "db2"}},
		Groups: []api.Group{{
			Name: "readers", Protection: "lease", Held: true, Holder: "db2", Role: "fault", Reason: why,
			Verdict:    api.Verdict{State: api.StateReady, UpOn: "db2", Successor: "db1"},
			Candidates: []api.Candidate{{Node: "db1", CanTakeOver: true}, {Node: "db2"}},
		}},
	}
	var out strings.Builder
	err := printStatus(&out, s)
	if got := out.String(); err != nil || !strings.Contains(got, "db1 can take over") || strings.Contains(got, "can't take over") || strings.Contains(got, "fault") {
		t.Errorf("%v\n%s", err, got)
	}
}
