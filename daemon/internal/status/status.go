// Package status turns snapshots into what people see: [api.Status], its problems and verdicts, and
// the findings that a node publishes. It changes nothing. The beats' reports of databases and the
// answers to operators use some of its results, too.
//
// group.go has the whole way from a machine's reason to the status. problems.go lists every
// warning, and verdict.go gathers the facts for package verdict. The files services*.go do all
// three for the groups' services.
package status

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// Details are the facts that only the status needs, and that are fetched for each request.
type Details struct {
	Ledger         snapshot.Health // fresher than the snapshot's
	Served         []api.Served
	VirtualServers []api.VirtualServer
	History        []api.Change
	OtherFiles     []api.Problem                // see package confdiff
	Drift          map[string][]dbstate.Problem // by group: settings that differ between its servers
}

// Build returns the node's status.
func Build(snap *snapshot.Snapshot, local *snapshot.Local, d Details) api.Status {
	cl := snap.Cluster
	s := api.Status{
		Node: cl.Self, Cluster: local.ClusterName, Version: local.Version, Configuration: local.File,
		Nodes: []api.Machine{}, Groups: make([]api.Group, 0, len(snap.Groups)), Fences: []api.Fence{},
		Leader: d.Ledger.Leader, Quorum: d.Ledger.Quorum, OtherLedger: d.Ledger.Other,
		Served: d.Served, VirtualServers: d.VirtualServers, History: d.History,
		Certificates: local.Certificates, Maintenance: maintenanceStatus(snap.Maintenance, cl.Now),
		Upgrade: upgrade(cl), Sealed: cl.Record.Sealed(), Drain: Drain(cl),
	}
	var failing []api.Problem
	j := newJudge(snap, s.Quorum)
	for _, g := range snap.Groups {
		one, _ := j.group(g, d.Drift[g.Name])
		one.Services = serviceStatus(snap, g, s.Quorum)
		describeFailback(cl, g, &one)
		s.Groups, failing = append(s.Groups, one), append(failing, checkProblems(cl, g, one.Holder)...)
	}
	s.Problems = ownProblems(snap, local, d)
	s.Warnings = problem.Texts(s.Problems)
	s.Outages = outages(snap, s.Groups, s.Quorum)
	for _, n := range cl.Nodes {
		m := nodeStatus(snap, n, local.Watchdog)
		m.StopCost = j.cluster.Cost(verdict.Step{Stops: n.Name}).Problem
		s.Nodes = append(s.Nodes, m)
	}
	for _, f := range slices.Backward(cl.Record.Fences) {
		s.Fences = append(s.Fences, Fence(f))
	}
	reconcile(&s)
	s.Problems = append(s.Problems, failing...)
	s.Problems = tasks.Complete(s)
	return s
}

func nodeStatus(snap *snapshot.Snapshot, n snapshot.Node, own *claim.WatchdogView) api.Machine {
	cl := snap.Cluster
	m := api.Machine{Name: n.Name, Self: n.Name == cl.Self, Role: "member", RenewalAgeMS: -1}
	if path, checked := cl.Paths[n.Name]; checked {
		m.FencePathOK = new(path.Fault == nil)
		m.FencePaths = pathStatus(path, cl.Now, n.Name, cl.Record.Devices[n.Name])
	}
	if n.Arbiter {
		m.Role = "arbiter"
	}
	if n.Name != cl.Self {
		own = nil
	}
	m.Watchdog = watchdogStatus(cl.Record.Nodes[n.Name].Watchdog, own)
	if voters := cl.Health.Voters; len(voters) > 0 {
		m.Voter = new(slices.Contains(voters, n.Name))
	}
	if p, ok := cl.Pulses[n.Name]; ok {
		m.RenewalAgeMS, m.Fenced = (cl.Now - p.At).Milliseconds(), p.Node.Fenced
		m.PoweredOn, m.PowerOwed = poweredOn(cl, n.Name), powerOwed(cl, n.Name)
		m.Barred, m.OutOfService = p.Node.Barred, cl.Record.Nodes[n.Name].OutOfService
		m.Drain = api.DrainState(cl.Record.Nodes[n.Name].Drain.State)
		m.DrainAwaits = snapshot.DrainWait(cl, n.Name)
		_, m.Returned = cl.FormerBoot(n.Name)
		m.Failsafe, m.FailsafePossible = holdsByPromises(snap, n.Name), mayRenewUnseen(cl, n.Name)
		m.Silent = cl.Silent(n.Name) && !m.Failsafe
		m.Boot = p.Node.Boot.Kernel + "/" + p.Node.Boot.Incarnation
		if n.Name != cl.Self && !m.Silent && !m.Fenced && !m.Failsafe {
			m.Findings, m.Ineligible, m.Managers = findingsOf(snap, n.Name), p.Node.AllIneligible(), p.Node.Managers()
		}
	}
	return m
}

// findingsOf returns the findings that a node has published. They are nil unless its present boot
// wrote them and still beats.
func findingsOf(snap *snapshot.Snapshot, node string) *api.Findings {
	cl := snap.Cluster
	if _, hasPulse := cl.Pulses[node]; !hasPulse || cl.Record.Nodes[node].Fenced || cl.Silent(node) {
		return nil
	}
	f := findings.Of(&cl.Record, node)
	if f == nil {
		return nil
	}
	dropFindings(f, func(p api.Problem) bool { return serverHasRecovered(snap, node, p) || isIdentifiedSince(cl, p) })
	failed := append(failureProblems(snap, node), serviceProblems(snap, node)...)
	f.Problems, f.Warnings = append(failed, f.Problems...), append(problem.Texts(failed), f.Warnings...)
	return f
}

// pathStatus is the last check of each device, with the identity that the ledger has recorded for
// it.
func pathStatus(p snapshot.FencePath, now time.Duration, node string, recorded map[string]arbiter.Device) []api.FencePath {
	var out []api.FencePath
	for _, check := range p.Checks {
		c := check.Health
		s := api.FencePath{
			Level: c.Level, Device: c.Device, OK: c.Ready(), Power: c.Power.String(), Identity: c.Identity,
			Recorded: recorded[c.Device].Identity, Cuts: fence.Cuts(c.Err), CheckAgeMS: (now - check.At).Milliseconds(),
		}
		cause := c.Cause()
		s.Code, s.Why, s.Remedy = cause.Code, cause.What, cause.Remedy(node)
		if c.Err != nil {
			s.Error = c.Err.Error()
		} else if c.Power == fence.PowerUnknown {
			s.Error = c.Unexpected
		}
		out = append(out, s)
	}
	return out
}

// watchdogStatus is a node's watchdog as the ledger knows it. own adds the state of the local one,
// and is nil for other nodes.
func watchdogStatus(w arbiter.Watchdog, own *claim.WatchdogView) *api.Watchdog {
	out := &api.Watchdog{Armed: w.Armed(), Device: w.Device, TimeoutMS: w.TimeoutMS, Evidence: w.Proves()}
	if own != nil {
		out.State, out.StateCode, out.Problem = own.Reason, own.ReasonCode, own.Trouble
	} else if !out.Armed {
		return nil
	}
	return out
}

// maintenanceStatus is nil unless a maintenance is active.
func maintenanceStatus(m snapshot.Maintenance, now time.Duration) *api.Maintenance {
	if !m.Active(now) {
		return nil
	}
	return &api.Maintenance{
		Operator: m.Entry.Operator, Reason: m.Entry.Reason, By: m.Entry.By,
		LeftMS: (m.Until - now).Milliseconds(), At: wallTime(m.Entry.At),
	}
}

// Fence converts a fence of the ledger.
func Fence(f arbiter.Fence) api.Fence {
	if f.Evidence == arbiter.OperatorAttested && f.Operator == "" { // an attestation is no order, and has no device
		f.Operator, f.Reason = problem.Attestor(f.Method), f.Detail
	}
	why := f.Why()
	first := why.First()
	return api.Fence{
		Code: first.Code, Remedy: first.Remedy(f.Target.Node), Causes: why,
		Target: f.Target.Node, Boot: f.Target.Kernel, By: f.By.Node, Group: f.Group, Epoch: f.Epoch, Method: f.Method,
		Outcome: f.Outcome, Evidence: string(f.Evidence), Detail: f.Detail, Operator: f.Operator, Reason: f.Reason,
		State: string(f.State), At: wallTime(f.At), Times: f.Times, First: wallTime(f.First),
	}
}

// wallTime formats Unix milliseconds. It is "" for 0.
func wallTime(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}
