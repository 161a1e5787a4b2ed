// Package api is the control interface of a solevip node. It defines the [Status] that "solevip
// status -o json" prints, and the requests that operators send.
//
// This folder answers one question: what do people see? The status belongs here, with the packages
// that interpret it for the commands and the status page: verdict, tasks, outage, drain, dbstatus
// and page.
//
// Use [NewClient] to talk to the daemon on this machine, through its control socket. [Handler] is
// the server's side. It passes each request to a [Node], which package daemon implements. This
// package makes no decisions itself.
//
// Fields are never renamed or removed, but a release may add new ones.
package api

import (
	"fmt"
	"slices"
)

// Status is a node's view of its cluster.
type Status struct {
	Node    string `json:"node"`
	Cluster string `json:"cluster"`
	Version string `json:"version"`
	// Configuration is what the daemon works with.
	Configuration Configuration `json:"configuration"`
	Quorum        bool          `json:"quorum"` // this node reaches a majority of the ledger
	Leader        string        `json:"leader"` // of the ledger; "" when unknown
	Nodes         []Machine     `json:"nodes"`
	Groups        []Group       `json:"groups"`
	Fences        []Fence       `json:"fences"`           // newest first
	Served        []Served      `json:"served,omitempty"` // other clusters whose ledger these nodes keep
	// OtherLedger says that this node takes no part, because its file names another ledger than its own.
	OtherLedger bool `json:"other_ledger,omitempty"`
	// History lists the latest changes of holder, newest first.
	History []Change `json:"history,omitempty"`
	// Outages still last, so they are not in History. There are none without a quorum.
	Outages []Outage `json:"outages,omitempty"`
	// VirtualServers are those that this node runs, as holder or as backup.
	VirtualServers []VirtualServer `json:"virtual_servers,omitempty"`
	// Upgrade says which version of the ledger is in force, while the nodes are upgraded; null when
	// nothing waits.
	Upgrade *Upgrade `json:"upgrade,omitempty"`
	// Maintenance holds automatic shots back; null when there is none.
	Maintenance *Maintenance `json:"maintenance,omitempty"`
	// Drain is the drain lock; null when no node has it.
	Drain *Drain `json:"drain,omitempty"`
	// Problems are what an operator should mend, on any node of the cluster, the worst first.
	Problems []Problem `json:"problems"`
	// Warnings are the sentences of the problems that this node found itself.
	Warnings []string `json:"warnings,omitempty"`
	// Sealed says that the ledger is being moved, so no protected group changes its holder.
	Sealed bool `json:"sealed,omitempty"`
	// Certificates are those by which others know this node.
	Certificates []Certificate `json:"certificates,omitempty"`
}

// Upgrade is how far the ledger is behind the program of the node that was asked.
type Upgrade struct {
	Version int `json:"version"` // in force
	To      int `json:"to"`      // what the program knows
	// WaitsFor are the nodes that were not started yet with a program that knows as much.
	WaitsFor []string `json:"waits_for"`
}

// Certificate is one that the file names for this node.
type Certificate struct {
	Section string `json:"section"` // of the file: cluster.tls, ledger.tls, ledger.etcd.tls, metrics.tls
	Ends    string `json:"ends"`    // RFC 3339; with its authority's, where that ends before
	Warning string `json:"warning,omitempty"`
	// Problem is Warning with its code and remedy.
	Problem Problem `json:"problem,omitzero"`
}

// Configuration is the file that a daemon works with.
type Configuration struct {
	File  string `json:"file"`
	Since string `json:"since"` // RFC 3339: when the daemon's process began with it
	// InForce is false while the process may yet go back to the former file.
	InForce bool `json:"in_force"`
	// Refused says what is wrong with the file as it was read last, a mistake in each line. What was in force before is then still.
	Refused []string `json:"refused,omitempty"`
	// Warnings are only in the answer to a reload. They are about the node addresses that it changed.
	Warnings []string `json:"warnings,omitempty"`
}

// Machine is one machine of the cluster as this node sees it.
type Machine struct {
	Name string `json:"name"`
	Self bool   `json:"self,omitempty"` // it is the node that was asked
	Role string `json:"role"`           // member, arbiter
	Boot string `json:"boot"`
	// RenewalAgeMS is how long ago the answering node saw it renew its lease; -1 if it never has.
	RenewalAgeMS int64 `json:"beat_age_ms"`
	Silent       bool  `json:"silent,omitempty"` // it has stopped renewing for longer than a lease lasts
	Fenced       bool  `json:"fenced"`           // this boot was proved or attested dead
	// PoweredOn says that it is Fenced, and that its machine has power again. It has not rejoined yet.
	PoweredOn bool `json:"powered_on,omitempty"`
	// PowerOwed says that solevip has cut its power, and is going to switch it on again.
	PowerOwed bool `json:"power_owed,omitempty"`
	Barred    bool `json:"barred,omitempty"` // it came back after a fence and waits to be unfenced
	// Failsafe says that its beats don't reach the ledger, and that it keeps groups up by the other
	// members' promises. It is not Silent then.
	Failsafe bool `json:"failsafe,omitempty"`
	// FailsafePossible says that it and the members that it needs are all silent, so Failsafe can't be known.
	FailsafePossible bool `json:"failsafe_possible,omitempty"`
	// Returned says that it registered a new boot, and that a group still waits for a former one.
	Returned bool `json:"returned,omitempty"`
	// OutOfService says who took the node out of service, and why; "" while it is in service.
	OutOfService string `json:"standby,omitempty"`
	// Drain says that it waits for the drain lock, or what it does with it.
	Drain DrainState `json:"drain,omitempty"`
	// DrainAwaits is the running work for which its drain waits; null without any.
	DrainAwaits *AwaitedWork `json:"drain_awaits,omitempty"`
	// FencePathOK says whether the last check of a level of its fence devices succeeded; null when
	// it has none or none was checked yet.
	FencePathOK *bool `json:"fence_path_ok"`
	// Voter says whether it votes in the ledger; null when unknown, or when the ledger is kept elsewhere.
	Voter *bool `json:"voter,omitempty"`
	// StopCost is why the other nodes would lose the quorum if this one stopped, or zero.
	StopCost Problem `json:"stop_cost,omitzero"`
	// FencePaths is the last check of each of its fence devices, from this node.
	FencePaths []FencePath `json:"fence_paths,omitempty"`
	// Watchdog is what the ledger knows of its hardware watchdog; null when it has none, or another
	// node's is not armed.
	Watchdog *Watchdog `json:"watchdog,omitempty"`
	// Findings are what another node reports of itself, and Ineligible is why it can't take groups, by
	// group. Both are left out while it is silent or fenced, and so are a former boot's.
	Findings   *Findings         `json:"findings,omitempty"`
	Ineligible map[string]string `json:"unfit,omitempty"`
	// Managers has the groups of Ineligible for which the node's server is a healthy replica, each with
	// the program that could promote it, such as Patroni.
	Managers map[string]string `json:"managers,omitempty"`
}

// Watchdog is a device that resets its node unless it is fed.
type Watchdog struct {
	Armed     bool   `json:"armed"` // as the ledger knows it
	Device    string `json:"device,omitempty"`
	TimeoutMS int64  `json:"timeout_ms,omitempty"`
	Evidence  bool   `json:"evidence"`          // its reset counts where a group accepts watchdog-assumed
	State     string `json:"state,omitempty"`   // in words; only of the node that was asked
	Problem   string `json:"problem,omitempty"` // the same
	StateCode Code   `json:"state_code,omitempty"`
}

// Served is another cluster whose ledger these nodes keep, as this node sees it.
type Served struct {
	Cluster string       `json:"cluster"`
	Nodes   []ServedNode `json:"nodes"`
}

// ServedNode is a node of such a cluster.
type ServedNode struct {
	Name string `json:"name"`
	Boot string `json:"boot"`
	// RenewalAgeMS is how long ago this node saw it renew; -1 if not since this node started.
	RenewalAgeMS int64    `json:"beat_age_ms"`
	Fenced       bool     `json:"fenced"`
	Holds        []string `json:"holds"` // groups
}

// Group is one group of addresses as this node sees it.
type Group struct {
	Name       string `json:"name"`
	Protection string `json:"protection"` // vrrp, lease, fence
	Role       string `json:"role"`       // of this node: holder, backup, claiming, fault, arbiter
	Holder     string `json:"holder"`     // node; "" when nobody holds it or, under vrrp, when unknown
	Epoch      uint64 `json:"epoch"`
	// InForce is a database's protection by the ledger: "fence", "fence+standby-detached" or "lease".
	// It differs from Protection, which is this node's file, while an upgrade or a change is rolled out.
	InForce string `json:"protection_in_force,omitempty"`
	// Since is when Holder or Suspect last changed: RFC 3339, by the wall clock of the node that changed it; "" when unknown.
	Since      string `json:"since,omitempty"`
	Suspect    string `json:"suspect"`     // node that may still have the addresses up
	DeadlineMS int64  `json:"deadline_ms"` // of this node's lease from now; 0 when it holds nothing
	Reason     string `json:"reason"`      // the rule that matched, in words
	// ReasonCode names that rule.
	ReasonCode Code     `json:"reason_code,omitempty"`
	Addresses  []string `json:"addresses"`
	// NodePort is the TCP port that is open only on the holder, or 0.
	NodePort uint16 `json:"node_port,omitempty"`
	// Members are the nodes that may hold it by this node's file, first choice first.
	Members []string `json:"members,omitempty"`
	// KeptFor is the only member that may hold it, because its database is detached.
	KeptFor string `json:"kept_for,omitempty"`
	// Reads names the group of whose database it has the readers' addresses.
	Reads string `json:"reads,omitempty"`
	// KnownAs is the group's name in the ledger, where a node still holds its addresses under
	// another one than this node's file has.
	KnownAs  string `json:"known_as,omitempty"`
	Evidence string `json:"evidence,omitempty"` // why the last suspect is harmless
	Previous string `json:"previous,omitempty"` // node that held it before
	Next     string `json:"next,omitempty"`     // node that a planned move is for
	Up       bool   `json:"up"`                 // the addresses are up on this node
	// Held says that the holder has the addresses up, and that this node can know it: there is a quorum, nobody is suspected of
	// still having them up, and the holder beats and says so. A holder that still fences, or promotes, does not.
	// All of its services must run, too.
	Held   bool    `json:"held"`
	Checks []Check `json:"checks,omitempty"` // of this node's fitness, in the order of the file
	// Failsafe says that it is Held without the ledger: promises stand in for quorum and beats.
	Failsafe bool `json:"failsafe,omitempty"`
	// Unprotected says why this node could not take the group over from which peers.
	Unprotected []string `json:"unprotected,omitempty"`
	// Blocked says why nobody may take the group: its suspect could not be proved harmless.
	Blocked string `json:"blocked,omitempty"`
	// Contested lists the machines outside of the cluster that have an address of the group, too.
	Contested []AddressConflict `json:"contested,omitempty"`
	// Unreachable says why clients can't reach addresses that are up on this node.
	Unreachable []string `json:"unreachable,omitempty"`
	// Rivals describes the routers of other clusters that use a VRID of the group.
	Rivals []string `json:"rivals,omitempty"`
	// Database is what is known of the data behind it; null without a database.
	Database *Database `json:"database,omitempty"`
	// Services are what moves with the addresses, in the order of the start.
	Services []Service `json:"services,omitempty"`
	// Instances are the group's virtual routers on this node, in the order of the file.
	Instances []Instance `json:"instances,omitempty"`
	// ReasonParts is Reason in its parts, only if it has a next step.
	ReasonParts Problem `json:"reason_parts,omitzero"`
	// Verdict says whether it is up, and whether it would survive the failure of its holder.
	Verdict Verdict `json:"verdict,omitzero"`
	// Candidates has the forecast for each member, first choice first. An older daemon gives none.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Preempt says that it is protected, and moves to the member of the highest priority.
	Preempt bool `json:"preempt,omitempty"`
	// Failback is null unless a protected group is up on another member than its preferred one.
	Failback *Failback `json:"failback,omitempty"`
}

// Same reports whether two views of a group are alike in all that people are notified of.
func (g Group) Same(o Group) bool {
	return g.Role == o.Role && g.Epoch == o.Epoch && g.Holder == o.Holder && g.Previous == o.Previous && g.Evidence == o.Evidence && g.Blocked == o.Blocked
}

// Instance is one virtual router of a group.
type Instance struct {
	Name     string `json:"name"`
	Priority int    `json:"priority"` // in its adverts, as far as its state says one
}

// Check is a health check of a group on this node.
type Check struct {
	Name   string `json:"name"`
	State  string `json:"state"`            // good, bad, unknown
	Weight int    `json:"weight"`           // 0: bad is a fault
	Reason string `json:"reason,omitempty"` // the last bad answer
	// Replica says that the check is for the primary, and is bad only because the server is a
	// healthy replica.
	Replica bool `json:"replica,omitempty"`
	// Primary says that the check is for a replica, and is bad only because the server is a healthy
	// primary.
	Primary bool `json:"primary,omitempty"`
	// Failing says that the check needs attention: it is bad or lowers the priority, and no server's
	// role or maintenance explains that.
	Failing bool `json:"failing,omitempty"`
	// Pending says that the check's state is unknown, or bad although no run has failed.
	Pending bool `json:"pending,omitempty"`
}

// StateText is the check's state for people.
func (c Check) StateText() string {
	switch {
	case c.Replica:
		return "replica"
	case c.Primary:
		return "primary"
	}
	return c.State
}

// Unknown reports whether this node can't know the holder: it hears no adverts of the group, and
// nothing else says who holds it.
func (g Group) Unknown() bool { return g.Protection == "vrrp" && g.Role == "arbiter" }

// Fence is one attempt to prove a boot dead.
type Fence struct {
	Target   string `json:"target"`
	Boot     string `json:"boot"`
	By       string `json:"by"`
	Group    string `json:"group,omitempty"`
	Epoch    uint64 `json:"epoch"`
	Method   string `json:"method"`
	Outcome  string `json:"outcome"` // off, not-off, unknown; on, not-on; "" while it is under way
	Evidence string `json:"evidence"`
	Detail   string `json:"detail,omitempty"`
	State    string `json:"state,omitempty"`    // open, off, failed, lifted, on, left-off
	Operator string `json:"operator,omitempty"` // who ordered it
	Reason   string `json:"reason,omitempty"`
	At       string `json:"at"` // RFC 3339, the fencer's wall clock
	// Times is how many attempts failed alike, if there were several: the first at First, the last at At.
	Times int    `json:"times,omitempty"`
	First string `json:"first,omitempty"`
	// Causes says for each level why a fence failed. Code and Remedy are those of the first.
	Causes FenceCauses `json:"causes,omitempty"`
	Code   Code        `json:"code,omitempty"`
	Remedy string      `json:"remedy,omitempty"`
}

// Exit codes of `solevip status`, by what they say.
const (
	ExitHeld     = 0 // every group is up
	ExitCantTell = 1 // no daemon, no quorum, or no way to know
	ExitNotHeld  = 2 // some group is down
	ExitUsage    = 3
	// ExitNoFailover says that some group is up, but no other member can take over. Only
	// --require-failover gives it.
	ExitNoFailover = 4
)

// ExitCode is the exit code that a status stands for.
func (s Status) ExitCode() int {
	if s.Protected() && !s.Quorum && !s.allFailsafe() {
		return ExitCantTell
	}
	code := ExitHeld
	for _, g := range s.Groups {
		switch {
		case g.Unknown() && !g.Held:
			code = ExitCantTell
		case !g.Held, g.Verdict.State == StateDown:
			return ExitNotHeld
		case g.Database != nil && g.Verdict.State == StateUnknown && g.Verdict.UpOn == "":
			code = ExitCantTell // the VIP is up, but nothing shows that the database accepts writes
		}
	}
	return code
}

// Failsafe reports whether some node is known to hold groups without the ledger.
func (s Status) Failsafe() bool {
	return slices.ContainsFunc(s.Nodes, func(n Machine) bool { return n.Failsafe })
}

// allFailsafe reports whether every protected group is held without the ledger.
func (s Status) allFailsafe() bool {
	return s.Failsafe() && !slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Protection != "vrrp" && !g.Failsafe })
}

// FailoverExitCode is the exit code of `solevip status --require-failover`. It is 0 only if every
// verdict is ready. What is known to be wrong comes before what is unknown.
func (s Status) FailoverExitCode() int {
	some := func(is func(State) bool) bool {
		return slices.ContainsFunc(s.Groups, func(g Group) bool { return is(g.Verdict.State) })
	}
	switch held := s.ExitCode(); {
	case held == ExitNotHeld || some(func(x State) bool { return x == StateDown }):
		return ExitNotHeld
	case some(func(x State) bool { return x == StateNoFailover }):
		return ExitNoFailover
	case held == ExitCantTell || some(func(x State) bool { return x != StateReady }):
		return ExitCantTell
	}
	return ExitHeld
}

// Protected reports whether any group is in the ledger, or the nodes keep one for other clusters alone.
func (s Status) Protected() bool {
	arbiters := len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, func(m Machine) bool { return m.Role != "arbiter" })
	return arbiters || slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Protection != "vrrp" })
}

// SwitchoverRequest asks that a group move.
type SwitchoverRequest struct {
	Group string `json:"group"`
	To    string `json:"to,omitempty"`    // empty: the fittest other member
	Force bool   `json:"force,omitempty"` // also to a node that says that it can't take the group
	// DryRun says only where it would go, or why not.
	DryRun bool `json:"dry_run,omitempty"`
	// NoPin says that a stop asks, and no operator. Only a group with [Group.Preempt] needs it.
	NoPin bool `json:"no_pin,omitempty"`
	// ResumeFailback moves nothing. It ends the pin, suspension and back-off of a group with preempt.
	ResumeFailback bool `json:"resume_failback,omitempty"`
}

// SwitchoverAnswer is what came of it.
type SwitchoverAnswer struct {
	Group  string `json:"group"`
	From   string `json:"from"`
	To     string `json:"to"` // the same as From when it was the holder already
	Epoch  uint64 `json:"epoch"`
	TookMS int64  `json:"took_ms"` // until the addresses were up again
	// Evidence says why From is harmless: "released", unless it could not stop the group, or failed.
	Evidence string `json:"evidence,omitempty"`
	// Unclean says what failed when From stopped the group; "" if nothing did.
	Unclean string `json:"unclean,omitempty"`
	// Warning is set by a dry run: why To may fail to serve the group, although it would be tried.
	Warning Problem `json:"warning,omitzero"`
	// HandoverCost is why the group has, or would have, no failover on To although it had one on From.
	HandoverCost Problem `json:"handover_cost,omitzero"`
	// Pinned says that the group stays on To despite preempt.
	Pinned bool `json:"pinned,omitempty"`
}

// ConfirmRequest is an operator's word that a node is dead.
type ConfirmRequest struct {
	Node     string `json:"node"`
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	// Former says that only its former daemons are: the node may run.
	Former bool `json:"former,omitempty"`
	// Returned says that only a former boot is: see [Machine.Returned]. It is refused if no group waits for one.
	Returned bool `json:"returned,omitempty"`
	// IgnoreAdvertsFrom lists other machines' addresses, with commas: their adverts prove nothing.
	IgnoreAdvertsFrom string `json:"ignore_adverts_from,omitempty"`
	// DryRun only checks whether it would be accepted.
	DryRun bool `json:"dry_run,omitempty"`
}

// The changes of a cluster.
const (
	ClusterAdd    = "add"    // give a node a vote in the ledger
	ClusterRemove = "remove" // take it away
)

// ClusterRequest asks that a node's vote in the ledger be given or taken away.
type ClusterRequest struct {
	Do   string `json:"do"`
	Node string `json:"node"`
	// Confirmed allows a removal that leaves a single voter.
	Confirmed bool `json:"confirmed,omitempty"`
}

// ClusterAnswer is what came of it.
type ClusterAnswer struct {
	Do      string   `json:"do"`
	Node    string   `json:"node"`
	Changed bool     `json:"changed"` // false: it was so already
	Voters  []string `json:"voters"`
	Keeps   []string `json:"keeps,omitempty"` // groups that a removed node holds, or may still have up
}

// DeviceCheck is what a fence device said when it was asked for its node's power, without shooting.
type DeviceCheck struct {
	Target string `json:"target"`
	Level  int    `json:"level"` // 1 is tried first
	Device string `json:"device"`
	Power  string `json:"power"` // on, off, unknown
	Error  string `json:"error,omitempty"`
	TookMS int64  `json:"took_ms"`
	// Identity is whose power the device says it cuts; "" when it doesn't know.
	Identity string `json:"identity,omitempty"`
	Recorded string `json:"recorded,omitempty"` // recorded, as recorded, or not recorded
	// Warning says what a working device will fail to prove.
	Warning string `json:"warning,omitempty"`
	// NeedsShoot says that the device answers, and its only error is a failed fence test --shoot.
	NeedsShoot bool `json:"needs_shoot,omitempty"`
}

// Endpoints lists the group's VIPs and its node port, for people.
func (g Group) Endpoints() []string {
	if g.NodePort == 0 {
		return g.Addresses
	}
	return append(slices.Clip(g.Addresses), fmt.Sprint("port ", g.NodePort))
}
