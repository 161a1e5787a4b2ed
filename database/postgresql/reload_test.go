//go:build linux

package postgresql

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
)

// TestAChangeIsInForceWhenItsStepEnds: clients see it, and so does the next step.
func TestAChangeIsInForceWhenItsStepEnds(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a")
	must(t, a.Start(a.ctx(), database.Writer))
	_, err := a.Complete(a.ctx())
	must(t, err)
	must(t, a.Open(a.ctx(), true))
	adoption, err := a.PlanAdoption(a.ctx(), []database.Setting{{Name: "TimeZone", Value: "Europe/Oslo"}})
	if err != nil || len(adoption.Steps) != 1 {
		t.Fatalf("plan for another time zone: %+v, %v", adoption, err)
	}
	client, err := a.client(a.ctx())
	must(t, err)
	defer client.Close(a.ctx())
	for _, step := range []struct {
		do            func(context.Context) error
		setting, want string
	}{
		{adoption.Steps[0].Do, "TimeZone", "Europe/Oslo"},
		{a.with((*session).calm), "default_transaction_read_only", "on"},
		{a.Reopen, "default_transaction_read_only", "off"},
		{a.Unpair, "synchronous_standby_names", ""},
	} {
		a.delaySignals()
		must(t, step.do(a.ctx()))
		got := client.ExecParams(a.ctx(), "SHOW "+step.setting, nil, nil, nil, nil).Read()
		must(t, got.Err)
		if value := string(got.Rows[0][0]); value != step.want {
			t.Errorf("%s is %q for a client, want %q", step.setting, value, step.want)
		}
	}
}

// delaySignals holds up the process that passes a reload on to all others, as a busy machine does.
func (n *node) delaySignals() {
	n.t.Helper()
	first := n.postmaster()
	must(n.t, first.Signal(syscall.SIGSTOP))
	time.AfterFunc(200*time.Millisecond, func() { first.Signal(syscall.SIGCONT) })
}
