package postgresql

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestAChangeIsInForceWhenItsStepEnds: clients see it, and so does the next step.
func TestAChangeIsInForceWhenItsStepEnds(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	must(t, a.Start(a.ctx(), database.Primary))
	_, err := a.CatchUp(a.ctx())
	must(t, err)
	must(t, a.Promote(a.ctx(), true))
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
		{a.conns.with((*session).drain), "default_transaction_read_only", "on"},
		{a.UndoDemote, "default_transaction_read_only", "off"},
		{a.DisableSync, "synchronous_standby_names", ""},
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

// TestAMistakeInAFileIsNamedFirst: a setup would stop a server that can't start again, and a detach
// would leave one whose commits still wait.
func TestAMistakeInAFileIsNamedFirst(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.do("ALTER SYSTEM RESET wal_log_hints") // it waits for a restart, and no file names it
	path := a.pg.data().Path("postgresql.conf")
	good, err := os.ReadFile(path)
	must(t, err)
	for line, want := range map[string]string{
		"work_mem = '4MB":       path + ", line 1: syntax error",
		"wrok_mem = 4MB":        path + ", line 1: unrecognized configuration parameter",
		"include 'gone.conf'":   path + ", line 1: could not open file",
		"work_mem = much":       path + ", line 1: setting could not be applied",
		"wal_level = much":      path + ", line 1: setting could not be applied",
		"max_connections = 77":  "", // it only waits for a restart
		"extension.setting = 1": "",
	} {
		must(t, os.WriteFile(path, append([]byte(line+"\n"), good...), 0o600))
		_, setup := a.Setup(a.ctx(), database.Plan{Group: "shop", Data: true})
		_, detach := a.Detach(a.ctx(), true)
		for _, err := range []error{setup, detach} {
			if (err != nil) != (want != "") || err != nil && !strings.HasPrefix(err.Error(), want) {
				t.Errorf("with %q the error is %v, want %q", line, err, want)
			}
		}
	}
}

// delaySignals holds up the process that passes a reload on to all others, as a busy machine does.
func (n *node) delaySignals() { n.holdUp(200 * time.Millisecond) }

// holdUp stops the server's first process for a while.
func (n *node) holdUp(d time.Duration) {
	n.t.Helper()
	first := n.pg.postmaster()
	must(n.t, first.Signal(syscall.SIGSTOP))
	time.AfterFunc(d, func() { first.Signal(syscall.SIGCONT) })
}

// TestAWrittenSettingIsOnlyReloaded: a step may have ended between its statement and its reload.
func TestAWrittenSettingIsOnlyReloaded(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.change("ALTER SYSTEM SET synchronous_standby_names = " + standbys.Nobody)
	a.do("ALTER SYSTEM SET synchronous_standby_names = ''")
	before, err := os.Stat(a.pg.data().Path(datadir.SettingsFile))
	must(t, err)
	must(t, a.DisableSync(a.ctx()))
	if after, err := os.Stat(a.pg.data().Path(datadir.SettingsFile)); err != nil || !os.SameFile(before, after) {
		t.Errorf("the file was written again: %v", err)
	}
	if names := a.get("current_setting('synchronous_standby_names')"); names != "" {
		t.Errorf("commits wait for %s", names)
	}
}
