package status

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// poweredOn reports whether a fenced node has power again: solevip has switched it on, or a running
// member's device check has found it on.
func poweredOn(cl *snapshot.Cluster, node string) bool {
	if !cl.Record.Nodes[node].Fenced {
		return false
	}
	for _, f := range slices.Backward(cl.Record.Fences) {
		if f.Target.Node == node && f.State == arbiter.FenceOn {
			return true
		}
		if f.Target.Node == node {
			break
		}
	}
	return readsOn(cl, node) || slices.ContainsFunc(cl.Nodes, func(n snapshot.Node) bool {
		if n.Name == cl.Self || cl.Presence(n.Name) != verdict.IsAlive {
			return false
		}
		f := findings.Of(&cl.Record, n.Name)
		return f != nil && slices.Contains(f.PoweredOn, node)
	})
}

// powerOwed reports whether solevip is going to switch a node on, whatever becomes of its fence.
func powerOwed(cl *snapshot.Cluster, node string) bool {
	n := cl.Record.Nodes[node]
	return n.Cycle.Owed && !n.Cycle.StaysOff(n)
}

// readOn names the nodes for which [readsOn] is true.
func readOn(cl *snapshot.Cluster) (nodes []string) {
	for _, n := range cl.Nodes {
		if readsOn(cl, n.Name) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// readsOn reports whether a check since a node's fence has found its power on, and no device says off.
func readsOn(cl *snapshot.Cluster, node string) bool {
	says := func(power fence.PowerState) bool {
		return slices.ContainsFunc(cl.Paths[node].Checks, func(c snapshot.DeviceCheck) bool {
			return c.At > cl.Pulses[node].FencedAt && c.Health.Err == nil && c.Health.Power == power
		})
	}
	return cl.Record.Nodes[node].Fenced && says(fence.PowerOn) && !says(fence.PowerOff)
}

// leftOff names the silent nodes that solevip should have switched on again by now.
func leftOff(cl *snapshot.Cluster) (out []api.Problem) {
	for _, n := range cl.Nodes {
		r, owed := cl.Record, cl.Record.Nodes[n.Name].Cycle
		f, open := r.OpenFence(n.Name)
		fencing := open && !cl.Silent(f.By.Node) || owed.Cut.Group != "" && r.Suspects(n.Name)
		due, paused := cl.SilentAt(n.Name)+snapshot.CycleTime, false
		if owed.Cut.Then == arbiter.ThenOn {
			due, paused = due+claim.FailoverWait, r.Maintenance.On
		}
		if !owed.Owed || fencing || paused || cl.Now < due {
			continue
		}
		out = append(out, api.Problem{
			Code: problem.NodeLeftOff, Node: n.Name,
			What:   fmt.Sprintf("%s has not rejoined since %s sent the command to power it off", n.Name, owed.By),
			Remedy: "solevip keeps trying to power it on, until you run node standby; if the node is off, power it on",
		})
	}
	return out
}
