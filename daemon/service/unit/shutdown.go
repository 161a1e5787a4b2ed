package unit

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	sdunit "github.com/coreos/go-systemd/v22/unit"
	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
)

// orderPrefix begins the names of the units that [OrderShutdown] makes.
const orderPrefix = "solevip-shutdown-order-"

// foundations are what items may need until they have stopped. Most nodes have only some of them.
var foundations = []string{
	"network.target", "dbus.service", "remote-fs-pre.target", "remote-fs.target",
	"iscsi.service", "iscsid.service", "open-iscsi.service", "multipathd.service", "drbd.service", "rbdmap.service",
	"blk-availability.service", // its stop unmounts all logical volumes
	"resource-agents-deps.target",
}

// daemonUnit is the service that runs this process as its daemon, or else the packaged one.
var daemonUnit = sync.OnceValue(func() string {
	cgroups, _ := proc.Read(os.Getpid(), procfs.Proc.Cgroups)
	for _, c := range cgroups {
		isSystemds := len(c.Controllers) == 0 || slices.Equal(c.Controllers, []string{"name=systemd"})
		if isSystemds && strings.HasSuffix(c.Path, ".service") && os.Getppid() == 1 {
			return filepath.Base(c.Path)
		}
	}
	return "solevip.service"
})

// OrderShutdown makes systemd keep the items, their storage and the network until the daemon has
// stopped. It does nothing without items, or if systemd did not start this process.
//
// The order goes through an empty transient unit, because systemd orders only units that have a job,
// and this one has none until the shutdown. A direct order would also hold back the daemon's start,
// at boot or after a crash, while an item or a disk is slow. The units of former lists stay, as
// their items may still run.
func OrderShutdown(ctx context.Context, log *slog.Logger, items []service.Spec) error {
	if len(items) == 0 || !systemctl.Booted() || os.Getppid() != 1 {
		return nil
	}
	units, err := show(ctx, append(unitsOf(items), foundations...)...)
	if err != nil {
		return err
	}
	later, err := afterDaemon(ctx)
	if err != nil {
		return err
	}
	args := []string{"--property=Before=" + daemonUnit()}
	for _, s := range units {
		if other := s.follows(later); other != "" { // systemd would break the cycle by skipping a stop
			log.Warn("at shutdown systemd stops this unit before the groups are handed over", "unit", s.id(), "after", other)
		} else {
			args = append(args, "--property=After="+strings.ReplaceAll(s.id(), `\`, `\\`))
		}
	}
	name := fmt.Sprintf("%s%.4x.service", orderPrefix, sha256.Sum256(fmt.Append(nil, args)))
	s, err := showOne(ctx, name)
	if s.missing() {
		err = systemctl.Transient(ctx, slices.Concat([]string{"--unit=" + name, "--no-block", "--collect", "--remain-after-exit",
			"--description=Keeps solevip's services until solevip has stopped"}, args, []string{"true"})...)
	}
	if err == nil && !s.active() {
		_, err = systemctl.Run(ctx, "start", "--job-mode=ignore-dependencies", name)
	}
	return err
}

// unitsOf returns systemd's names of the items. It has a unit for each mount, whoever made that.
func unitsOf(items []service.Spec) (names []string) {
	for _, spec := range items {
		switch mount := sdunit.UnitNamePathEscape(spec.Name) + ".mount"; {
		case spec.Kind == service.KindUnit && CheckName(spec.Name) == nil:
			names = append(names, spec.Name)
		case spec.Kind == service.KindMount && len(mount) <= maxName:
			names = append(names, mount)
		}
	}
	slices.Sort(names)
	return names
}

// afterDaemon returns the daemon's unit, and all that are ordered after it, directly or not.
func afterDaemon(ctx context.Context) ([]string, error) {
	found := []string{daemonUnit()}
	for done := 0; done < len(found); {
		units, err := show(ctx, found[done:]...)
		if err != nil {
			return nil, err
		}
		done = len(found)
		for _, s := range units {
			for _, name := range s.p.List("Before") {
				if name != "shutdown.target" && !slices.Contains(found, name) {
					found = append(found, name)
				}
			}
		}
	}
	return found, nil
}

// follows returns the first of the units that this one is ordered after, or "".
func (s status) follows(units []string) string {
	for _, name := range s.p.List("After") {
		if slices.Contains(units, name) {
			return name
		}
	}
	return ""
}
