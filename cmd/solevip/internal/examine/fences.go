package examine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/fence"
)

// askFences reads the power state from each fence device. It switches nothing off.
func askFences(ctx context.Context, env *startup.Env, agents *fencing.Agents) ([]doctor.Fence, error) {
	plans, err := fencing.Plans(ctx, env, agents)
	if err != nil {
		return nil, err
	}
	return inParallel(slices.Sorted(maps.Keys(plans)), func(node string) doctor.Fence {
		checks := fence.Check(ctx, plans[node], fence.Shot{Target: node, Node: env.Node}.WithMachines(fence.Machines{env.Node: app.MachineUUID()}))
		f := doctor.Fence{Node: node, Works: fence.Fault(checks) == nil}
		f.Off = f.Works
		for _, h := range checks {
			says := strings.TrimSuffix("reports power "+h.Power.String()+": "+h.Unexpected, ": ")
			if !h.Ready() {
				f.Fails, says = true, fmt.Sprintf("fails: %v", h.Err)
			}
			f.Off = f.Off && (!h.Ready() || h.Power == fence.PowerOff)
			f.Found = append(f.Found, h.Device+" "+says)
		}
		return f
	}), nil
}

// knownFences returns the results of the daemon's last check of its fence devices.
func knownFences(status api.Status) (out []doctor.Fence) {
	for _, n := range status.Nodes {
		if n.FencePathOK == nil {
			continue
		}
		f := doctor.Fence{Node: n.Name, Works: *n.FencePathOK, Off: *n.FencePathOK}
		for _, p := range n.FencePaths {
			says := "reports power " + p.Power
			off := p.Power == fence.PowerOff.String()
			renewedSince := 0 <= n.RenewalAgeMS && n.RenewalAgeMS <= p.CheckAgeMS
			switch {
			case !p.OK:
				f.Fails, says = true, "fails: "+cmp.Or(p.Error, says)
			case p.Error != "":
				says += ": " + p.Error
			case off && renewedSince:
				says = "answered before " + n.Name + " came back"
			}
			f.Off = f.Off && (!p.OK || off && !renewedSince)
			f.Found = append(f.Found, fmt.Sprintf("%s %s (%s)", p.Device, says, cli.Age(p.CheckAgeMS)))
		}
		out = append(out, f)
	}
	return out
}
