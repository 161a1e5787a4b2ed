package fencing

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// bmcAgent matches the fence agents for a controller inside the machine that it switches.
var bmcAgent = regexp.MustCompile(`^fence_(ipmilan(plus)?|redfish|i?drac5?|ilo\d?(_ssh|_mp)?|imm|amt(_ws)?|alom|rs[ab])$`)

func isBMC(d config.Device) bool {
	return d.IPMI != nil || d.Redfish != nil || d.Agent != nil && bmcAgent.MatchString(filepath.Base(d.Agent.Name))
}

// OnlyByBMC lists the members whose loss of power blocks a group: each of their levels needs a BMC,
// and the group accepts neither their watchdog nor standby-detached.
func OnlyByBMC(c config.Config) (nodes []string) {
	for _, f := range c.Fencing {
		node, _ := c.Node(f.Node)
		independent := slices.ContainsFunc(f.Levels, func(level []config.Device) bool { return !slices.ContainsFunc(level, isBMC) })
		needed := slices.ContainsFunc(c.Groups, func(g config.Group) bool {
			return fences(g, f.Node) && !g.FailsOverUnfenced() && (node.Watchdog == nil || !slices.Contains(g.Accept, string(arbiter.WatchdogAssumed)))
		})
		if needed && !independent {
			nodes = append(nodes, f.Node)
		}
	}
	return nodes
}

// Unused warns of the nodes whose fence devices no failover uses.
func Unused(file string, c config.Config) []config.Problem {
	var nodes []string
	for _, f := range c.Fencing {
		if !slices.ContainsFunc(c.Groups, func(g config.Group) bool { return fences(g, f.Node) }) {
			nodes = append(nodes, f.Node)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return []config.Problem{{
		Code: problem.FileDoubtful, File: file, Key: "fencing", Section: "fencing",
		What: "no group uses the fence devices of " + strings.Join(nodes, ", ") + ", so a failover does not cut the power there",
		Hint: "write protection: fence in the groups that need fencing, or remove the devices",
	}}
}

// CanPowerOn reports whether all of a node's devices allow then: on.
func CanPowerOn(ctx context.Context, f config.Fencing, agents *Agents) bool {
	return !slices.ContainsFunc(slices.Concat(f.Levels...), func(d config.Device) bool {
		return d.Webhook != nil && !d.Webhook.CanPowerOn() || d.Agent != nil && agents.CannotPowerOn(ctx, d.Agent.Name)
	})
}

func fences(g config.Group, node string) bool {
	return g.Protection == config.ProtectFence && g.MayHold(node)
}
