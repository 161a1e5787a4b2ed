package api

import (
	"strings"
	"time"
)

// WorkRequest asks which running work a planned step would cut off. With Group, that is a switchover
// of that group, to To or to the standby. Otherwise all groups leave Node.
type WorkRequest struct {
	Group string `json:"group,omitempty"`
	To    string `json:"to,omitempty"`
	Node  string `json:"node,omitempty"`
}

// Work is a backup, a dump or a schema change that runs on a database server.
type Work struct {
	Group string `json:"group"`
	Node  string `json:"node"`
	// Kind is "backup", "dump", "schema change" or [WorkUnknown]. Later releases may add kinds.
	Kind    string `json:"kind"`
	Tool    string `json:"tool,omitempty"`
	Session string `json:"session,omitempty"`
}

// WorkUnknown is the kind of [Work] that stands for a server which has not answered in time.
const WorkUnknown = "unknown"

// Text is a sentence, such as "a dump of orders is running on db1 (pg_dump, session 7 of ann@localhost)".
func (w Work) Text() string {
	if w.Kind == WorkUnknown {
		return w.Node + " has not listed the running work of " + w.Group
	}
	text := "a " + w.Kind + " of " + w.Group + " is running on " + w.Node
	if details := strings.Trim(w.Tool+", "+w.Session, ", "); details != "" {
		text += " (" + details + ")"
	}
	return text
}

// AwaitedWork is the running work for which an unattended step waits.
type AwaitedWork struct {
	What  string `json:"what"`
	Until string `json:"until"` // RFC 3339: when the step stops waiting, by its node's clock
}

// NewAwaitedWork describes a wait for some work.
func NewAwaitedWork(what string, until time.Time) AwaitedWork {
	return AwaitedWork{what, until.UTC().Format(time.RFC3339)}
}

// Text says what is awaited, and until when.
func (a AwaitedWork) Text() string {
	until := a.Until
	if at, err := time.Parse(time.RFC3339, a.Until); err == nil {
		until = at.UTC().Format("15:04:05 MST")
	}
	return a.What + "; solevip waits until " + until + " at the latest"
}
