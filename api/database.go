package api

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Database is what is known of the data behind a group.
type Database struct {
	Primary string `json:"writer"`            // has the authoritative data; "" until one is chosen
	Since   string `json:"since,omitempty"`   // RFC 3339: when it began to write
	Standby string `json:"partner,omitempty"` // has every acknowledged write too; "" if there is none
	// LossAccepted is the operator who chose the primary's data as authoritative, and the reason.
	LossAccepted string          `json:"entrusted,omitempty"`
	Nodes        []DatabaseNode  `json:"nodes"`
	Server       *DatabaseServer `json:"server,omitempty"` // of the node that was asked
	// Synchronous says that the primary, by its last report, is writable and its commits wait for a standby.
	Synchronous bool `json:"synchronous,omitempty"`
	// Spare is a replica that can replace the synchronous standby, or is about to.
	Spare string `json:"spare,omitempty"`
	// ReplicaProblems say why members other than the synchronous standby don't replicate, in a group of
	// three or more. It is nil from a daemon of an older release.
	ReplicaProblems []Problem `json:"replica_problems,omitzero"`
	// Unopened says that the primary was chosen, and solevip has not promoted its server yet.
	Unopened bool `json:"unopened,omitempty"`
	// Fork is set on a former primary: nothing that it wrote beyond this position was acknowledged.
	Fork string `json:"fork,omitempty"`
	// Warnings say what could cost writes, or keeps this node's server away.
	Warnings []string `json:"warnings,omitempty"`
	// DetachedBy is the operator who detached the database. Then solevip leaves all of its servers alone.
	DetachedBy string `json:"detached_by,omitempty"`
	// Restored says that Primary is "" because the ledger comes from a backup.
	Restored bool `json:"restored,omitempty"`
	// NoFailover says why no node could take over if the primary died now, whatever the standby
	// has: there would be no quorum, or maintenance is on.
	NoFailover string `json:"no_failover,omitempty"`
	// Unread says that Primary is "" because the node has not reached the ledger since it started.
	Unread bool `json:"unread,omitempty"`
	// NoWrites is why no server is known to take writes. It is zero while the holder's does.
	NoWrites Problem `json:"no_writes,omitzero"`
	// Named says that LossAccepted still matters. Either Primary is not promoted yet, or it runs
	// without a standby in the first epoch after an operator gave up other data.
	Named bool `json:"named,omitempty"`
	// LostByMove says which replication slots a move to the synchronous standby would lose.
	LostByMove string `json:"lost_by_move,omitempty"`
	// Clients is [ClientsAwaited] or [ClientsMissing] after a move, until a client is back.
	Clients string `json:"clients,omitempty"`
}

// Data says in one line who writes, and who has every acknowledged write; "" without a database.
func (g Group) Data() string {
	d := g.Database
	switch {
	case d == nil:
		return ""
	case d.Unread:
		return "this node has not reached the ledger since it started, so the primary is unknown"
	case d.Primary == "":
		return "no primary has been chosen yet; on the node that has the data: solevip db init " + g.Name
	case d.DetachedBy != "":
		return g.detached()
	case d.node(d.Primary).Outdated:
		return fmt.Sprintf("nobody writes; %s. Restore the newest data, or finish any recovery and run: solevip db accept-loss %s --to NODE --reason TEXT", d.node(d.Primary).Why, g.Name)
	case !g.Held && g.Verdict.State == StateUnknown && g.Verdict.Cause.Code == problem.NoQuorum:
		return fmt.Sprintf("%s wrote last, as far as this node knows without a quorum", d.Primary)
	case !g.Held && !g.UpInPart() || g.Holder != d.Primary:
		return fmt.Sprintf("nobody writes; %s wrote last", d.Primary)
	case g.Failsafe && d.node(d.Primary).Unknown:
		return fmt.Sprintf("%s is the primary; without the ledger, only %[1]s can report on its server", d.Primary)
	case d.NoWrites.Code == problem.LoginsRefused || d.NoWrites.Code == problem.ServerNotFound:
		return d.Primary + " is the primary; solevip can't log in to check whether it accepts writes"
	case d.NoWrites.Code == problem.DatabaseUnreported || d.node(d.Primary).Unknown:
		return d.Primary + " wrote last, and there is no fresh report from it"
	case slices.ContainsFunc(d.Nodes, func(n DatabaseNode) bool { return n.Node == d.Primary && !n.Up }):
		return fmt.Sprintf("nobody writes; %s wrote last, and its server is down", d.Primary)
	case !d.NoWrites.IsZero():
		return "nobody writes; " + d.NoWrites.What
	case d.Standby == "":
		return d.Primary + " writes, alone: no other node has all of its writes"
	case d.node(d.Standby).Off || d.node(d.Standby).Unknown:
		return fmt.Sprintf("%s writes; there is no fresh report from %s, so it can't take over now", d.Primary, d.Standby)
	case !g.HasStandby() && (!d.node(d.Standby).Up || d.node(d.Standby).Why == ""):
		return fmt.Sprintf("%s writes; the server of %s is down or has restarted, so it can't take over now", d.Primary, d.Standby)
	case !g.HasStandby() && d.node(d.Standby).Complete:
		return fmt.Sprintf("%s writes; %s has every acknowledged write, but can't take over now: %s", d.Primary, d.Standby, d.node(d.Standby).Why)
	case !g.HasStandby():
		return fmt.Sprintf("%s writes; %s can't take over now: %s", d.Primary, d.Standby, d.node(d.Standby).Why)
	case d.NoFailover != "":
		return fmt.Sprintf("%s writes; %s has every acknowledged write, but no failover is possible now: %s", d.Primary, d.Standby, d.NoFailover)
	}
	return fmt.Sprintf("%s writes; %s has every acknowledged write, and may take over", d.Primary, d.Standby)
}

// node is a member's server; zero for another name.
func (d *Database) node(name string) DatabaseNode {
	if i := slices.IndexFunc(d.Nodes, func(n DatabaseNode) bool { return n.Node == name }); i >= 0 {
		return d.Nodes[i]
	}
	return DatabaseNode{}
}

// HasStandby reports whether the group's database has a primary, and a standby that may take over.
func (g Group) HasStandby() bool {
	d := g.Database
	return d != nil && (g.Held || g.UpInPart()) && d.NoWrites.IsZero() && d.Standby != "" && !slices.ContainsFunc(d.Nodes, func(n DatabaseNode) bool {
		return n.Node == d.Primary && !n.Up || n.Node == d.Standby && !n.MayTakeOver
	})
}

// DatabaseNode is the server of one member, as far as the ledger knows.
type DatabaseNode struct {
	Node        string `json:"node"`
	Up          bool   `json:"up"`
	MayTakeOver bool   `json:"may_take_over"`
	Why         string `json:"why,omitempty"`  // not
	Note        string `json:"note,omitempty"` // what is wrong there
	// Off says that the node is proved off, and Unknown that it is silent, or was not heard yet. Up is
	// false then, and the heartbeats are those of its last report.
	Off     bool `json:"off,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
	// Async says that the configuration keeps it from becoming the synchronous standby.
	Async bool `json:"async,omitempty"`
	// Detached says that db detach ran on the node, and db init did not since.
	Detached bool `json:"detached,omitempty"`
	// Complete says that it is proved to have every acknowledged write, so a switchover may go there.
	// MayTakeOver needs more, such as good checks, and a fence path to the writer.
	Complete bool `json:"complete,omitempty"`
	// Untrusted says that it is no partner before it has a new copy, or an operator's word for this one.
	Untrusted bool `json:"untrusted,omitempty"`
	// Outdated says that it was not opened, because its data may lack acknowledged writes.
	Outdated bool `json:"outdated,omitempty"`
	// Received and Applied are the numbers of the newest heartbeats in its log, and in its data.
	Received uint64 `json:"heartbeat_received,omitempty"`
	Applied  uint64 `json:"heartbeat_applied,omitempty"`

	// A daemon of an older release gives none of the following.
	Address string        `json:"address,omitempty"` // of the server, with its port
	Role    DatabaseRole  `json:"role,omitempty"`
	State   DatabaseState `json:"state,omitempty"`
	Replication
	// Verification is nil for the primary, and for a replica that doesn't compare its data by itself.
	Verification *Verification `json:"verification,omitempty"`
}

// DatabaseServer is the server of the node that was asked.
type DatabaseServer struct {
	Up       bool              `json:"up"`
	Writable bool              `json:"writable"`
	Stopped  bool              `json:"stopped,omitempty"`    // by an operator: solevip does not start it
	NotSetUp bool              `json:"not_set_up,omitempty"` // db init has not run on this node
	Version  string            `json:"version,omitempty"`
	Position string            `json:"position,omitempty"`
	Waiting  int               `json:"waiting"` // commits that wait for the partner
	LagMS    int64             `json:"lag_ms"`  // behind the writer; negative when unknown
	Doing    string            `json:"doing,omitempty"`
	Failed   string            `json:"failed,omitempty"`
	Errant   string            `json:"extra,omitempty"` // its errant transactions; see [Client.Errant]
	Problems []DatabaseProblem `json:"problems,omitempty"`
	// AnswersHeld says that clients of the group's addresses get no answers, because commits wait
	// for a silent partner.
	AnswersHeld bool `json:"answers_held,omitempty"`
	// OldestWaitMS is how long the oldest commit has waited for the partner. It counts whole seconds,
	// so it is 0 on a healthy pair under any load.
	OldestWaitMS int64 `json:"oldest_wait_ms"`
	// Undecided says that this node wrote last, and its partner may take over. So only solevip may
	// start the server: it does when it knows who writes next.
	Undecided      bool `json:"undecided,omitempty"`
	FurtherReplica bool `json:"further_replica,omitempty"` // it is read-only, and not needed as the standby
	// Copying is how a copy or a rewind stands, while one is under way.
	Copying Copying `json:"copying,omitzero"`
}

// Copying is how a copy or a rewind stands. A number that isn't known is left out.
type Copying struct {
	Phase          string `json:"phase"`                 // in words for people
	Bytes          uint64 `json:"bytes,omitempty"`       // that are done in this phase
	TotalBytes     uint64 `json:"total_bytes,omitempty"` // an estimate
	BytesPerSecond uint64 `json:"bytes_per_second,omitempty"`
	LeftMS         int64  `json:"left_ms,omitempty"` // of this phase
}

// DatabaseProblem is something about a server that people should know.
type DatabaseProblem struct {
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`
	Breaks bool   `json:"breaks,omitempty"` // the promise can't be kept while it lasts
	Kept   bool   `json:"kept,omitempty"`   // it names what solevip removed from the server, and kept
	Code   Code   `json:"code,omitempty"`   // absent from a daemon of an older release
	// Command works when it is pasted on the server's node. Remedy then leads up to it.
	Command string `json:"command,omitempty"`
}

// RebuildRequest asks for a new copy of a group's data.
type RebuildRequest struct {
	Group string `json:"group"`
	// FromPrimary asks for a copy from the primary although the file names a rebuild_command.
	FromPrimary bool `json:"from_writer,omitempty"`
}

// RebuildAnswer says whose data they are.
type RebuildAnswer struct {
	From string `json:"from"`
	// Backup says that rebuild_command brought them, and that they have caught up with From.
	Backup bool `json:"backup,omitempty"`
}

// AcceptLossRequest is an operator's decision that a node has the authoritative data. It chooses
// the first primary, or a new one when the only complete copy is lost. With an empty To, the ledger
// forgets the group's database.
type AcceptLossRequest struct {
	Group    string `json:"group"`
	To       string `json:"to,omitempty"`
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	// First refuses the request if a primary has been chosen before.
	First bool `json:"first,omitempty"`
}
