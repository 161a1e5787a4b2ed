package examine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/doctor"
	"github.com/solevip/solevip/fence"
)

// askFences asks the devices, as a daemon would. Nobody is shot.
func (e *exam) askFences(ctx context.Context) ([]doctor.Fence, error) {
	plans, err := e.Fencing(ctx)
	if err != nil {
		return nil, err
	}
	return atOnce(slices.Sorted(maps.Keys(plans)), func(node string) doctor.Fence {
		checks := fence.Check(ctx, plans[node], fence.Shot{Target: node, Node: e.Node}.WithMachines(fence.Machines{e.Node: app.MachineUUID()}))
		f := doctor.Fence{Node: node, Works: fence.Fault(checks) == nil}
		f.Off = f.Works
		for _, h := range checks {
			says := "says " + h.Power.String()
			if !h.Ready() {
				f.Fails, says = true, fmt.Sprintf("fails: %v", h.Err)
			}
			f.Off = f.Off && (!h.Ready() || h.Power == fence.PowerOff)
			f.Found = append(f.Found, h.Device+" "+says)
		}
		return f
	}), nil
}

// knownFences are as the daemon checked them last.
func (e *exam) knownFences() (out []doctor.Fence) {
	// An older daemon's text about a group names a broken path, and can't be matched with it.
	told := e.status.Problems == nil && slices.ContainsFunc(e.status.Groups, func(g api.Group) bool { return len(g.Unprotected) > 0 })
	for _, n := range e.status.Nodes {
		if n.FencePathOK == nil || !*n.FencePathOK && told {
			continue
		}
		f := doctor.Fence{Node: n.Name, Works: *n.FencePathOK, Off: *n.FencePathOK}
		for _, p := range n.FencePaths {
			says := "says " + p.Power
			if !p.OK {
				f.Fails, says = true, "fails: "+cmp.Or(p.Error, says)
			}
			f.Off = f.Off && (!p.OK || p.Power == fence.PowerOff.String() && (n.BeatAgeMS < 0 || p.CheckAgeMS < n.BeatAgeMS))
			f.Found = append(f.Found, fmt.Sprintf("%s %s (%s)", p.Device, says, cli.Age(p.CheckAgeMS)))
		}
		out = append(out, f)
	}
	return out
}
