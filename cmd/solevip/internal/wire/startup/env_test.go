package startup_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup/startuptest"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

func TestOnlyARollbackStartsWithoutAPart(t *testing.T) {
	env := startuptest.RolledBack(t, `
cluster: {nodes: {a: {}, b: {}}}
groups:
  web: {protection: vrrp, instances: [{interface: lo, vrid: 1, addresses: [192.0.2.10/24]}]}
`, "a")
	broken := errors.New("no such user")
	if startup.Offline(env.Conf, "a", env.Paths).Skip("a check", broken) {
		t.Error("a part was skipped without a rollback")
	}
	if env.Skip("a check", nil) {
		t.Error("a part that works was skipped")
	}
	if !env.Quiet().Skip("another check", broken) || !env.Skip("a check", broken) {
		t.Error("a broken part stops a rollback")
	}
	if got := env.Degraded(); len(got) != 1 || got[0].Code != problem.PartMissing || got[0].Node != "a" {
		t.Errorf("the status shows %v, want one missing part of a", got)
	}
}

func TestBackgroundWorkEndsBeforeEarlierPartsStop(t *testing.T) {
	cleanup := app.NewCleanup(slog.Default())
	env := startup.ForDaemon(config.Config{}, "a", app.Paths{}, slog.Default(), nil, cleanup)
	var stopped []string
	env.OnStop("socket", func() error { stopped = append(stopped, "socket"); return nil })
	env.Go("reader", func(ctx context.Context) { <-ctx.Done(); stopped = append(stopped, "reader") })
	cleanup.Stop()
	if want := []string{"reader", "socket"}; !slices.Equal(stopped, want) {
		t.Errorf("stopped %v, want %v", stopped, want)
	}
}
