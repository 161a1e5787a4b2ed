// Package proof decides whether a database's partner may take over, from what the two daemons report
// of their servers. It is pure, and knows no kind of server: every node comes to the same verdict
// from the same reports. It grants nothing. The ledger says who is entitled to take over.
package proof

import (
	"encoding/json"
	"hash/fnv"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Facts are what one daemon reports of its own server. The zero value proves nothing.
type Facts struct {
	// Serial is that of the ledger's database record when the server was looked at. Facts from before
	// a pairing say nothing of it.
	Serial   uint64 `json:"serial,omitempty"`
	Up       bool   `json:"up,omitempty"`
	Writable bool   `json:"open,omitempty"`
	Breaks   string `json:"breaks,omitempty"` // the first problem that breaks the promise
	Gap      bool   `json:"gap,omitempty"`    // writes are left out of its log, or of its data
	Unsure   string `json:"unsure,omitempty"` // what could not be read, or isn't confirmed yet
	Lacks    string `json:"lacks,omitempty"`  // why it was not promoted: its data are not the ones that count

	KnowsNominees bool `json:"knows_nominees,omitempty"` // always true; release 0.5.0 reads it

	Logins Logins `json:"logins,omitzero"`

	// Restored says that an operator has replaced its data.
	Restored   bool `json:"restored,omitempty"`
	Recovering bool `json:"recovering,omitempty"` // the operator's recovery has not been ended
	AtTarget   bool `json:"at_target,omitempty"`

	// These only explain. No [Level] follows from them.
	BreaksCode problem.Code `json:"breaks_code,omitempty"`
	FullDisk   string       `json:"full_disk,omitempty"`  // a directory of the data or the log that has no room left
	Runs       bool         `json:"runs,omitempty"`       // its process, although it doesn't answer
	LockedOut  bool         `json:"locked_out,omitempty"` // a rejected login prevents its look or its heartbeat
	NotFound   string       `json:"not_found,omitempty"`  // why the server can't be used, or may not be the group's
	NewData    bool         `json:"new_data,omitempty"`   // that login fails on a newly created data directory
	Stopped    bool         `json:"stopped,omitempty"`    // by an operator
	Start      string       `json:"start,omitempty"`      // the command that ends that stop
	Errant     bool         `json:"extra,omitempty"`      // it has transactions that the primary lacks
	OnlyCopy   bool         `json:"only_copy,omitempty"`  // some of its data are neither on the primary nor in a log
	NotSetUp   bool         `json:"not_set_up,omitempty"` // db init has not run on its node

	// DeadEnd is why a replica can't continue without a rebuild. ClaimsRebuild says that an automatic one
	// runs or is about to, so no other member may begin one. NoRoomToSend is the primary's.
	DeadEnd       string `json:"dead_end,omitempty"`
	ClaimsRebuild bool   `json:"claims_rebuild,omitempty"`
	NoRoomToSend  bool   `json:"no_room_to_send,omitempty"`

	// Data identifies the database. Applied is the newest heartbeat in its table.
	Data    string `json:"data,omitempty"`
	Applied uint64 `json:"applied,omitempty"`

	// The writer's facts.
	Position       string `json:"position,omitempty"`   // of the heartbeat Applied, in its log
	Waits          bool   `json:"waits,omitempty"`      // commits wait exactly as solevip set it
	Answered       bool   `json:"answered,omitempty"`   // the partner is connected, and acknowledges
	ForeignReplica string `json:"stranger,omitempty"`   // the address of another replica that acknowledges
	HasHeartbeat   bool   `json:"beating,omitempty"`    // a heartbeat was committed within [Fresh]
	Unanswered     bool   `json:"unanswered,omitempty"` // a commit waited in vain, and no heartbeat ended since
	Committing     bool   `json:"committing,omitempty"` // clients' commits end, although the heartbeat is late
	Sending        bool   `json:"sending,omitempty"`    // the partner is receiving a backlog

	// Spare is a member that could replace the standby now. Nominee is the one that is asked to.
	Spare   string `json:"spare,omitempty"`
	Nominee string `json:"nominee,omitempty"`

	Tables dbstate.Tables `json:"tables,omitzero"` // each replica compares its own with them

	// Hindrance is what a late heartbeat waits for, unless that is the partner. It only explains.
	Hindrance     string       `json:"hindrance,omitempty"`
	HindranceCode problem.Code `json:"hindrance_code,omitempty"`

	// A replica's facts.
	Source       string `json:"source,omitempty"` // the member that it follows
	Receiving    bool   `json:"receiving,omitempty"`
	Acknowledges bool   `json:"acknowledges,omitempty"`
	Volunteers   bool   `json:"volunteers,omitempty"` // its daemon wants it to acknowledge
	Async        bool   `json:"async,omitempty"`      // by its own configuration
	Applying     bool   `json:"applying,omitempty"`
	Advancing    bool   `json:"advancing,omitempty"` // it applied a heartbeat within [Standstill]
	Fed          bool   `json:"fed,omitempty"`       // its log has grown within [Standstill]
	Received     uint64 `json:"received,omitempty"`  // the newest heartbeat in its log

	// Delay is the delay of replay on an asynchronous member. Any other member reports one in Breaks.
	// AwaitsDelay says that Receiving is false only until the server has replayed what it has.
	Delay       time.Duration `json:"delay,omitempty"`
	AwaitsDelay bool          `json:"awaits_delay,omitempty"`

	// Compared is the epoch of the promotion after which the replica was last compared with the primary,
	// or 0. Uncompared says that Receiving is false only because that comparison is due.
	Compared   uint64 `json:"compared,omitempty"`
	Uncompared bool   `json:"uncompared,omitempty"`

	// Check changes with each regular check of the standby; it is 0 in releases before 0.4.0. While no
	// primary serves, nothing else shows that the server responds. Only then CheckAge is set, and each
	// check is reported at once.
	Check    uint64        `json:"check,omitempty"`
	CheckAge time.Duration `json:"check_age,omitempty"`

	// ReplayBlocked is an obstacle to replay that a promotion removes. If it is set, Unsure has no
	// other cause. SmallBacklog says that the received log can be replayed within [CatchUpTime].
	ReplayBlocked string `json:"replay_blocked,omitempty"`
	SmallBacklog  bool   `json:"small_backlog,omitempty"`

	// Lagging says that replay would delay a promotion for long. Leaving announces that solevip is
	// about to stop the server.
	Lagging bool `json:"lagging,omitempty"`
	Leaving bool `json:"leaving,omitempty"`

	// Loses is what a move here would lose beside writes. Only release 0.5.0 reports it.
	Loses string `json:"loses,omitempty"`
	// Slots is nil for a kind of server without replication slots, and in release 0.5.0.
	Slots *SlotReport `json:"slots,omitempty"`
	// LeavesBehind is what any move away from this primary loses. Release 0.5.0 has it for Slots.
	LeavesBehind string `json:"leaves_behind,omitempty"`
	// For planned moves. Refusals counts those that this daemon has called off, and Refused is why it
	// did so last. Backup names a session on a replica that a move to it would end.
	Refusals uint64 `json:"refusals,omitempty"`
	Refused  string `json:"refused,omitempty"`
	Backup   string `json:"backup,omitempty"`
	// Jobs is nil in release 0.5.0.
	Jobs *JobReport `json:"jobs,omitempty"`

	// Obstacle is why this node could not take the group from a silent writer, whatever its data.
	Obstacle string `json:"obstacle,omitempty"`

	Rehearsal Rehearsal `json:"rehearsal,omitzero"`
	// Clients is the primary's.
	Clients clients.Report `json:"clients,omitzero"`

	// Doubts are those about its own data. Both are zero in release 0.5.0.
	Doubts       dbstate.Doubts       `json:"doubts,omitzero"`
	Verification dbstate.Verification `json:"verification,omitzero"`

	// Replication is nil in the report of an older release.
	Replication *Replication `json:"replication,omitempty"`
}

// String is the facts as a beat carries them: one line without tabs.
func (f Facts) String() string {
	text, _ := json.Marshal(f) // numbers and strings can't fail
	return string(text)
}

// Parse reads what [Facts.String] wrote. It reports false for any other text.
func Parse(text string) (Facts, bool) {
	if text == "" {
		return Facts{}, false
	}
	var f Facts
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		return Facts{}, false
	}
	return f, true
}

// Gist is a word that changes when other nodes must learn of the facts at once. Numbers that grow
// every second, and the wording of a reason, can wait for the next beat.
func (f Facts) Gist() string {
	f.Applied, f.Received, f.Position, f.Replication = min(f.Applied, 1), 0, "", nil
	f.Tables, f.Rehearsal.Clients = dbstate.Tables{}, ""
	v := f.Verification
	f.Verification = dbstate.Verification{ClearedWith: v.ClearedWith, Cleared: v.Cleared, KeepsFailing: v.KeepsFailing}
	if f.CheckAge = min(f.CheckAge, 1); f.CheckAge == 0 {
		f.Check = 0
	}
	for _, reason := range []*string{&f.Breaks, &f.Unsure, &f.Lacks, &f.Obstacle, &f.Hindrance} {
		*reason = strconv.FormatBool(*reason != "")
	}
	h := fnv.New32a()
	h.Write([]byte(f.String()))
	return strconv.FormatUint(uint64(h.Sum32()), 36)
}

// Diverged reports whether the server has errant transactions, even if it keeps replicating.
func (f Facts) Diverged() bool { return f.Errant || f.BreaksCode == problem.ErrantTransactions }

// Leaves reports whether an orderly stop of the server has begun, or is about to.
func (f Facts) Leaves() bool { return f.Stopped || f.Leaving }
