// Package notify says what is told to people and programs after something changed: roles, verdicts, fences, alarms.
//
// It owns what an event is, which facts make one ([Teller]), in which order and how often a target is told
// ([Lane]), and how an event reads: as a sentence, as JSON, as keepalived writes it. Nothing waits for a
// notification, so nothing here decides what a node does; scripts that must run before a change are package
// hook's. It opens nothing and runs nothing: that is for daemon/notify/courier and the targets beside it.
package notify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/text/printable"
)

// Kind is what an event is about.
type Kind string

// The kinds. Those that come in two are each other's end.
const (
	RoleChanged Kind = "role"        // this node's part in a group is another one
	Fenced      Kind = "fence"       // a fence of this node's has ended, well or not, or an operator vouched
	Blocked     Kind = "blocked"     // this node has the epoch of a group and can't prove the former holder harmless
	Unblocked   Kind = "unblocked"   //
	Unprotected Kind = "unprotected" // this node could not take a group over: a fence path doesn't work
	Protected   Kind = "protected"   //
	Alarm       Kind = "alarm"       // something that an operator must look at
	Maintenance Kind = "maintenance" // shots are held back, or no longer
	QuorumLost  Kind = "quorum-lost" // this node doesn't reach a majority of the ledger
	QuorumBack  Kind = "quorum"      //
	Rebuild     Kind = "rebuild"     // an automatic rebuild of this node's replica has started, is done, or has failed

	Failover Kind = "failover" // this node has brought up a group that a fault took down on another node
	Restart  Kind = "restart"  // the same, if it went down on this node

	Down       Kind = "down"        // the verdict on a group is that it is down, and that has lasted
	NoFailover Kind = "no-failover" // or that it is up, and no other member can take over
	Recovered  Kind = "recovered"   // the end of both
)

// Role is a node's part in a group, in the words of the status.
type Role = string

// The roles. Stopped is the last word of a daemon about a group.
const (
	Holder   Role = "holder"
	Backup   Role = "backup"
	Claiming Role = "claiming"
	Fault    Role = "fault"
	Stopped  Role = "stopped"
)

// Event is one thing that happened on a node, told once. Texts are cut so that an event stays small: a line of
// JSON fits into what a pipe takes at once.
type Event struct {
	// Key is different for every event of a cluster, and the same each time that one is sent again.
	Key     string    `json:"key"`
	Kind    Kind      `json:"event"`
	At      time.Time `json:"at"` // the node's wall clock
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"` // who tells it
	Group   string    `json:"group,omitempty"`
	Epoch   uint64    `json:"epoch,omitempty"`
	Role    Role      `json:"role,omitempty"` // of a role event: the new one
	Was     Role      `json:"was,omitempty"`  // and the one before; empty when there was none
	Holder  string    `json:"holder,omitempty"`
	// Previous is the node that held the group before the holder, and Evidence why it is harmless.
	Previous string `json:"previous,omitempty"`
	Evidence string `json:"evidence,omitempty"`
	Target   string `json:"target,omitempty"`  // of a fence: the node
	Outcome  string `json:"outcome,omitempty"` // of a fence: off, not-off, unknown, lifted; of the power's return: on, not-on
	On       bool   `json:"on,omitempty"`      // of a maintenance
	Operator string `json:"operator,omitempty"`
	Reason   string `json:"reason,omitempty"`
	// Fork is the position in a database's log after which a failover has removed all transactions.
	Fork string `json:"fork,omitempty"`
	// DownMS is the length of the outage before a failover or a restart. With Partial it is a lower bound.
	DownMS  int64 `json:"down_ms,omitempty"`
	Partial bool  `json:"partial,omitempty"`
	// Verdict is set in the events down, no-failover and recovered. In the first two, Reason is its
	// cause, and the other fields are those of an [api.Problem].
	Verdict api.State `json:"verdict,omitempty"`
	Code    api.Code  `json:"code,omitempty"`
	Remedy  string    `json:"remedy,omitempty"`
	Command string    `json:"command,omitempty"`
	RunOn   string    `json:"run_on,omitempty"`
	// Text is the event as a sentence.
	Text string `json:"text"`
	// Instances are the group's virtual routers, in the order of the file.
	Instances []api.Instance `json:"instances,omitempty"`

	verdict   api.Verdict
	witnesses []Witness // see [Event.Mine]
	also      []string  // more groups with the same verdict, see [Policy.Join]
}

// about is what an event is the newest word of: an end replaces its beginning.
func (e Event) about() string {
	kind := e.Kind
	switch kind {
	case Unblocked:
		kind = Blocked
	case Protected:
		kind = Unprotected
	case QuorumBack:
		kind = QuorumLost
	case NoFailover, Recovered:
		kind = Down
	case Fenced, Alarm, Failover, Restart: // each has a word of its own
		return e.Key
	}
	return string(kind) + " " + e.Group
}

// Grave reports whether somebody should look now.
func (e Event) Grave() bool {
	switch e.Kind {
	case Blocked, Unprotected, Alarm, QuorumLost, Down, NoFailover, Failover, Restart:
		return true
	case RoleChanged:
		return e.Role == Fault
	case Rebuild:
		return e.Outcome == "failed"
	case Fenced:
		return !slices.Contains([]string{"off", "lifted", "on"}, e.Outcome)
	}
	return false
}

// Word is the event in one word: the role of a role event, the kind of another.
func (e Event) Word() string {
	if e.Kind == RoleChanged {
		return e.Role
	}
	return string(e.Kind)
}

// Limits of what an event carries, in bytes and in entries.
const (
	longestText      = 600
	longestReason    = 300
	longestCommand   = 200
	longestName      = 64
	instancesWritten = 16 // of those in one line of JSON
)

// JSON is the event as one line, without the line's end. It has at most [LongestLine] bytes.
func (e Event) JSON() []byte {
	if len(e.Instances) > instancesWritten {
		e.Instances = e.Instances[:instancesWritten]
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // six bytes for one
	if err := enc.Encode(e); err != nil {
		panic(fmt.Sprintf("notify: event %q: %v", e.Key, err)) // it has texts and numbers only
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// LongestLine is PIPE_BUF of Linux: what a pipe takes as a whole or not at all.
const LongestLine = 4096

// fit cuts the texts of an event.
func (e Event) fit() Event {
	e.Text, e.Reason = cut(e.Text, longestText), cut(e.Reason, longestReason)
	if e.Remedy = cut(e.Remedy, longestReason); cut(e.Command, longestCommand) != e.Command {
		e.Command, e.RunOn = "", "" // a part of a command is another command
	}
	for _, s := range []*string{&e.RunOn, &e.Operator, &e.Outcome, &e.Target, &e.Holder, &e.Previous} {
		*s = cut(*s, longestName)
	}
	return e
}

// cut makes a text fit for one line of so many bytes.
func cut(s string, most int) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "?"))
	if len(s) > most {
		s = printable.Truncate(s, most-len("..."), "...")
	}
	return s
}

// keepalivedState is the state that keepalived calls a role by: it knows no claiming, and waits as a backup.
func keepalivedState(r Role) string {
	switch r {
	case Holder:
		return "MASTER"
	case Backup, Claiming:
		return "BACKUP"
	case Fault:
		return "FAULT"
	case Stopped:
		return "STOP"
	}
	return ""
}

// KeepalivedState is the state that keepalived would tell of; "" when it would tell nothing.
func (e Event) KeepalivedState() string {
	state := keepalivedState(e.Role)
	if e.Kind != RoleChanged || e.Role != Holder && state == keepalivedState(e.Was) {
		return ""
	}
	return state
}

// KeepalivedLines are the lines that keepalived writes into its FIFO: one for each virtual router, then one for
// the group if it has several. None for an event that keepalived doesn't have.
func (e Event) KeepalivedLines() []string {
	state := e.KeepalivedState()
	if state == "" {
		return nil
	}
	var lines []string
	for _, in := range e.Instances {
		lines = append(lines, fmt.Sprintf("INSTANCE \"%s\" %s %d", in.Name, state, in.Priority))
	}
	if len(e.Instances) != 1 {
		lines = append(lines, fmt.Sprintf("GROUP \"%s\" %s 0", e.Group, state))
	}
	return lines
}
