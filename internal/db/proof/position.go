package proof

// Offset is a place in the primary's log. File is the number of a binary log, and 0 for WAL. The zero
// value is unknown.
type Offset struct {
	File uint64 `json:"file,omitempty"`
	Byte uint64 `json:"byte,omitempty"`
}

// MaxFiles limits [Position.Sizes], which is sent with every lease renewal.
const MaxFiles = 64

// Position is how far one server is. A zero field is unknown.
type Position struct {
	Timeline uint32 `json:"timeline,omitempty"`
	LSN      string `json:"lsn,omitempty"`
	GTID     string `json:"gtid,omitempty"`

	// At is the end of the log on the primary, and the end of the replayed log on a replica.
	At Offset `json:"at,omitzero"`
	// Received is the end of the log that a replica has received.
	Received Offset `json:"received,omitzero"`
	// Sizes are those of the primary's files before At.File, newest first.
	Sizes []uint64 `json:"sizes,omitempty"`
}

// Since returns the primary's position with only the sizes that a replica in a file needs.
func (p Position) Since(file uint64) Position {
	p.Sizes = p.Sizes[:min(uint64(len(p.Sizes)), p.At.File-min(file, p.At.File))]
	return p
}

// Tables is how many tables of users a server had at each heartbeat from From to To. A heartbeat
// has the same place in every member's log, so servers can be compared whatever their lag.
type Tables struct {
	Count int    `json:"count,omitempty"`
	From  uint64 `json:"from,omitempty"` // 0 where nothing is known
	To    uint64 `json:"to,omitempty"`
	// Loader is a session that may have created tables past the log, and may still be filling them.
	Loader string `json:"loader,omitempty"`
}
