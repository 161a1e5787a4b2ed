package dbstate

// Signals are a server's hints that its data may have come to differ from the other members'. Each
// reading reports what has happened since the previous one. What solevip itself does is left out.
type Signals struct {
	// Token stands for this reading when the next process of the daemon asks. It is saved whenever it
	// changes, so it changes only with a start of the server and with the events below.
	Token string
	// Now is the server's clock, and Since the earliest time at which the events below may have begun.
	// Both are in Unix milliseconds.
	Now, Since int64

	// Restarted says that the server has started, so it may have stopped uncleanly.
	Restarted bool
	// Altered says that a statement has ended that may have given a table other rows on each member.
	Altered bool
	// Bypassed says that a session may have written with the log turned off. It is reported again
	// whenever such a session may have written more.
	Bypassed bool
	// Proved says that the server has shown such a write. It implies Bypassed.
	Proved bool
	// Loader is the number of a session that may still be loading data past the log, or "".
	Loader string
}

// Doubt is a cause for a comparison. The zero value is none.
type Doubt struct {
	// Serial is that of the cause's newest event. A node's serials only grow.
	Serial uint64 `json:"serial"`
	// Since is when its oldest event may have begun, in Unix seconds of that node's server.
	Since int64 `json:"since,omitempty"`
}

// Doubts are the events on one server that no comparison has cleared yet.
type Doubts struct {
	Bypass  Doubt `json:"bypass,omitzero"`  // writes may be in no log
	Alter   Doubt `json:"alter,omitzero"`   // tables were altered
	Restart Doubt `json:"restart,omitzero"` // the server has started
	Missed  Doubt `json:"missed,omitzero"`  // a replica may have left out a part of the log
	// Proved is the serial of the newest write that is proved to be in no log.
	Proved uint64 `json:"proved,omitempty"`
	Loader string `json:"loader,omitempty"` // see [Signals]
}

// Newest returns the highest serial, or 0 without a doubt.
func (d Doubts) Newest() uint64 {
	return max(d.Bypass.Serial, d.Alter.Serial, d.Restart.Serial, d.Missed.Serial)
}

// After returns the doubts that a comparison up to a serial has left.
func (d Doubts) After(serial uint64) Doubts {
	for _, doubt := range []*Doubt{&d.Bypass, &d.Alter, &d.Restart, &d.Missed} {
		if doubt.Serial <= serial {
			*doubt = Doubt{}
		}
	}
	if d.Proved <= serial {
		d.Proved = 0
	}
	return d
}

// Verification is what a member reports of the comparisons of its data with the primary's.
type Verification struct {
	// Able says that the member takes part: its kind of server needs that, and it has the cluster's TLS.
	Able bool `json:"able,omitempty"`
	// Cleared is the serial of ClearedWith's doubts up to which the replica was found equal.
	ClearedWith string `json:"cleared_with,omitempty"`
	Cleared     uint64 `json:"cleared,omitempty"`
	// EqualAt is when the last comparison of everything began that found it equal, in Unix seconds.
	EqualAt int64 `json:"equal_at,omitempty"`
	// Running says that the daemon is comparing, and Percent how far it has come.
	Running bool `json:"running,omitempty"`
	Percent int  `json:"percent,omitempty"`
	// Failed is why the last comparison did not finish, or "".
	Failed string `json:"failed,omitempty"`
	// KeepsFailing says that several have failed in a row, as on a server without a free connection.
	KeepsFailing bool `json:"keeps_failing,omitempty"`
}

// ClearedFor returns the serial of a primary's doubts up to which the replica was found equal.
func (v Verification) ClearedFor(primary string) uint64 {
	if v.ClearedWith != primary {
		return 0
	}
	return v.Cleared
}
