package unit

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestOnlyAStartThatAwaitsNothingIsReplaced(t *testing.T) {
	const stuck = "MainPID=0\nControlPID=0\nActiveState=activating\nSubState=start-post"
	with := func(was, is string) string { return strings.Replace(stuck, was, is, 1) }
	for name, tt := range map[string]struct {
		properties, verbs string
		stopped           bool
	}{
		"it waits for a PID file": {properties: stuck, verbs: "start restart"},
		"a command runs":          {properties: with("lPID=0", "lPID=40"), verbs: "start"},
		"the server recovers":     {properties: with("nPID=0", "nPID=40"), verbs: "start"},
		"a restart is due":        {properties: with("start-post", "auto-restart"), verbs: "start"},
		"an operator stops it":    {properties: stuck, verbs: "start", stopped: true},
	} {
		u := Unit{Name: "db.service", Notes: t.TempDir()}
		if tt.stopped {
			if err := os.WriteFile(u.stopped(), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Test(t, func(t *testing.T) {
			var verbs []string
			run := func(ctx context.Context, verb string) error {
				if verbs = append(verbs, verb); verb == "start" && !sleep.For(ctx, time.Hour) {
					return errors.New("killed")
				}
				return nil
			}
			err := u.startWith(t.Context(), run, func(context.Context) bool { return awaitsNothing(tt.properties) })
			if got := strings.Join(verbs, " "); got != tt.verbs || (err != nil) != tt.stopped {
				t.Errorf("%s: %s: %v", name, got, err)
			}
		})
	}
}

// The first start leaves no PID file. A stray process keeps systemd waiting for it, as its race does.
func TestSystemdReplacesAStuckStart(t *testing.T) {
	tier.Long(t)
	if os.Getenv("SOLEVIP_DISPOSABLE_SYSTEMD") == "" {
		tier.Skip(t, tier.Elsewhere, "test/systemd runs this on a machine of its lab")
	}
	const text = `[Service]
Type=forking
PIDFile=/run/stuck.pid
TimeoutStartSec=0
ExecStart=/bin/sh -c 'sleep infinity & [ ! -e /run/stuck.once ] || echo $$! >/run/stuck.pid; touch /run/stuck.once'
ExecStartPost=/bin/true
`
	if err := os.WriteFile("/run/systemd/system/stuck.service", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	u := Named("stuck")
	if _, err := systemctl.Run(ctx, "start", "--no-block", u.Name); err != nil {
		t.Fatal(err)
	}
	if err := u.Start(ctx, func() bool { return true }); err != nil || u.Property(ctx, "ActiveState") != "active" {
		t.Errorf("the unit is %s: %v", u.Property(t.Context(), "SubState"), err)
	}
}
