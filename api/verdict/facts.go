// Package verdict answers for a group whether it is up, and whether it would survive the failure of
// its holder.
//
// It is pure, and its facts come from the ledger, so every node that reaches the ledger gives the same
// answer. "Ready" needs a positive fact for each thing that a take-over needs. The same conditions
// give the [Forecast] for each member, which commands, tables and warnings read, and the
// [Cluster.Cost] of a planned step. No safety rule reads either.
package verdict

import "github.com/solevip/solevip/internal/problem"

// Cluster is what the verdicts of all groups have in common.
type Cluster struct {
	Self   string
	Quorum bool     // this node reaches the ledger; false where there is none
	Joined bool     // and its record has this boot, so it is no old one
	Voters []string // empty where the ledger is kept elsewhere
	Nodes  map[string]Node
	// Halted is why no group changes its holder, such as a seal.
	Halted problem.Problem
	// Maintenance is why nobody is fenced.
	Maintenance problem.Problem
	// Expired is some node's expired certificate. The ledger then works only by old connections.
	Expired problem.Problem
}

// Presence is what a node's beats prove.
type Presence int

// A node that is not known at all is silent.
const (
	IsSilent Presence = iota
	IsFenced
	IsAwaited // this process has not seen it beat yet, nor watched long enough to call it silent
	IsAlive
)

// Node is what the ledger has of a node. Only the first four fields count unless it is alive.
type Node struct {
	Presence     Presence
	Failsafe     bool   // it does not beat, but renews by promises
	FencedFor    string // the reason of its last fence, if one is known
	PoweredOn    bool   // since that fence
	PowerOwed    bool   // solevip is going to switch it on
	Barred       bool
	OutOfService string            // who took it out of service, and why
	Ineligible   map[string]string // why it can't hold a group, by group
	// Managers has the groups of Ineligible that it could hold once another program, such as Patroni,
	// has promoted its healthy replica. The values name that program.
	Managers map[string]string
	// CanFence is its last check of each other member's fence devices. One that it has not checked is missing.
	CanFence map[string]bool
	// Locks has the members whose devices work, but would refuse a fence for now.
	Locks map[string]problem.Problem
	// NoQuorumWithout are the nodes whose loss would leave it without a quorum.
	NoQuorumWithout []string
	// NoVote is why its vote doesn't count although it is alive: its state disk is full.
	NoVote problem.Problem
	// Watchdog says that the file gives it one.
	Watchdog bool
}

// Group is what is known of one group.
type Group struct {
	Name     string
	VRRP     bool     // it is not in the ledger
	Deaf     bool     // and this node does not hear its adverts
	Fence    bool     // a take-over needs proof that the holder is off
	Watched  bool     // the holder's armed watchdog is such proof, or the standby may do without
	Database bool     // a maintenance suspends its take-over even without Fence
	Readers  bool     // it is the read-only VIP of a database
	Endpoint string   // see [problem.Endpoint]; "" means a VIP
	Members  []Member // first choice first

	Holder, Suspect, Next string
	Held                  bool            // the holder has the addresses up
	Fencer                string          // who is fencing the suspect
	FormerBoot            bool            // the suspect's node has booted since
	AwaitsSuccessor       bool            // a successor frees the group when that lease is over
	Blocked               problem.Problem // why the suspect can't be proved harmless
	// Broken is why clients get no service, though the addresses may be up: the database takes no
	// writes, say.
	Broken Cause
	// Unanswered is another member's report that its probes of the VIP or node port get no answer. That
	// is no proof of an outage, because the fault may be on that member's side.
	Unanswered problem.Problem
	// Overdue says that the holder's report on its database is late, although its lease still runs.
	Overdue  bool
	Services Services
}

// Services is what is known of a group's services. It is zero for a group without any.
type Services struct {
	Down    Cause  // an item has failed on the holder, whose addresses are up
	Step    string // what the holder is starting or stopping
	Unsure  Cause  // the holder can't tell whether an item runs
	Unheard bool   // there is no report from the holder
	Blocked Cause  // another member has not seen its items stopped, so nobody starts one
	Stopped Cause  // an item was stopped in the maintenance, so only a switchover moves the group
}

// Member is a node that the file lets hold a group.
type Member struct {
	Name        string
	OtherFile   bool            // it is not a member of the group in its own configuration
	NoSuccessor problem.Problem // why it isn't the holder's successor, and may not take over
	Data        Cause           // why its copy of the data may not be opened
	Doubt       Cause           // why a take-over would not serve all clients; the verdict's own causes come first
	Unready     problem.Problem // its own report that a takeover would fail; see [problem.BarsTakeover]
	Service     Cause           // why one of its items makes it unfit
	Failure     problem.Failure // of its last attempt to hold the group
	Contest     problem.Problem // its report that another machine has an address of the group
	// FailingCheck is a health check that fails on the holder, or one with a weight that fails on this
	// member and not on the holder.
	FailingCheck problem.Problem
	// Outweighed is why the checks' weights speak against a planned move, where no check is known to
	// fail: the member has a healthy replica, say.
	Outweighed problem.Problem
	// FitOnceAlone says that it is unfit only while the holder lives, as a writer is for its readers' addresses.
	FitOnceAlone bool
	// Asynchronous says that another member is the synchronous standby.
	Asynchronous bool
	// NoSpare is why an asynchronous member could not become that standby, and then take over.
	NoSpare Cause
	// Watched is what [Group.Watched] is, or would be, with this member as the holder.
	Watched bool
	// Passive says that it is asynchronous by configuration, as HandoverData explains. No verdict counts on it.
	Passive bool
	// Resting says that it is unfit because it pauses after the failed start in Failure.
	Resting bool
	// HandoverData takes the place of Data in a planned move, which waits until the member has
	// replayed everything. Synchronous says that the primary keeps the group while that lasts.
	HandoverData Cause
	Synchronous  bool
}

// Cause is a problem, and whether it can be expected to end by itself.
type Cause struct {
	problem.Problem
	Passing bool
}
