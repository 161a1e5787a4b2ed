// Package services connects a group's services to the packages that run units, mounts and agents.
//
// Only commands check items against the machine. The daemon leaves that to each item's first look,
// which costs no lease its time, and is repeated until the mistake is gone.
package services

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/daemon/service/agent"
	"github.com/solevip/solevip/daemon/service/mount"
	"github.com/solevip/solevip/daemon/service/unit"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/service"
)

// Start returns the daemon's factory of items, and updates the units' drop-ins in the background.
// A node without services needs both, too: a former file may have had some.
func Start(env *startup.Env) service.Factory {
	var own service.List
	for _, g := range env.Conf.Groups {
		if g.MayHold(env.Node) {
			own = append(own, g.ServiceList()...)
		}
	}
	log := env.Log.With("component", "units")
	units := unit.NewManager(unit.Options{RunDir: env.Paths.RunDir, Units: unitsOf(own), Log: log})
	env.Go("drop-ins of units", func(ctx context.Context) {
		retry(ctx, log, "the units' drop-ins were not updated, so a unit may start on a backup", units.Sync)
	})
	env.Go("order of a shutdown", func(ctx context.Context) {
		order := func(ctx context.Context) error { return unit.OrderShutdown(ctx, log, own) }
		retry(ctx, log, "could not set the shutdown order in systemd, so systemd may stop services before the switchover", order)
	})
	return func(e service.Env, spec service.Spec) service.Item {
		switch spec.Kind {
		case service.KindUnit:
			return units.Item(e, spec)
		case service.KindMount:
			return mount.New(e, spec)
		}
		return agent.New(e, spec) // A later release's kind names no agent, so it is invalid.
	}
}

func unitsOf(list service.List) (names []string) {
	for _, s := range list {
		if s.Kind == service.KindUnit {
			names = append(names, s.Name)
		}
	}
	return names
}

const (
	attemptTimeout = 2 * time.Minute
	longestPause   = 5 * time.Minute
)

// retry calls f until it succeeds, and logs the warning after each failure.
func retry(ctx context.Context, log *slog.Logger, warning string, f func(context.Context) error) {
	for pause := time.Second; ; pause = min(2*pause, longestPause) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := f(attempt)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
		log.Warn(warning, "error", err, "retry_in", pause)
		if !sleep.For(ctx, pause) {
			return
		}
	}
}

// Validator returns the check of an item for package config.
func Validator(ctx context.Context) func(service.Spec, service.List) []service.Finding {
	b := &budget{left: usualBudget}
	return func(spec service.Spec, list service.List) []service.Finding {
		found, err := within(ctx, b, func(ctx context.Context) ([]service.Finding, error) {
			switch spec.Kind {
			case service.KindUnit:
				listed := unitsOf(list)
				return append(unit.Check(ctx, spec.Name, listed...), unit.CheckTimeouts(ctx, spec, listed...)...), nil
			case service.KindMount:
				return checkMount(ctx, spec, list), nil
			}
			return agent.Check(ctx, spec), nil
		})
		if err != nil {
			return []service.Finding{{What: "the service was not checked: " + err.Error(), Remedy: "try again"}}
		}
		return found
	}
}

// checkMount judges a missing device by the items above it. If none of them can make it, the
// group's next start would fail, so it is refused. Below an agent it gets no warning: a logical
// volume, for one, exists only on the holder.
func checkMount(ctx context.Context, spec service.Spec, list service.List) []service.Finding {
	found := mount.Check(ctx, spec)
	above := list[:max(0, slices.IndexFunc(list, spec.Same))]
	switch i := slices.IndexFunc(found, func(f service.Finding) bool { return f.Missing && !f.Refuses }); {
	case i < 0:
	case slices.ContainsFunc(above, func(s service.Spec) bool { return s.Kind == service.KindAgent }):
		return slices.Delete(found, i, i+1)
	case !slices.ContainsFunc(above, func(s service.Spec) bool { return s.Kind != service.KindMount }):
		found[i].Refuses, found[i].Remedy = true, "attach the disk, or correct the name; see lsblk -f"
	}
	return found
}
