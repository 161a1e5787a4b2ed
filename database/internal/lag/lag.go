// Package lag measures how many bytes of the primary's log a replica has yet to replay. The results
// are only shown to people: no failover depends on them.
package lag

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

// Bytes returns how far a replica is behind. The primary's position must be the older reading, so
// that writes between the two readings don't count as lag.
func Bytes(primary, replica Position) (bytes uint64, known bool) {
	from, end := replica.At, primary.At
	if from == (Offset{}) || end == (Offset{}) || from.File+uint64(len(primary.Sizes)) < end.File {
		return 0, false
	}
	if from.File > end.File { // the primary has begun a new file since its reading
		end = from
	}
	if replica.Received.File == end.File {
		end.Byte = max(end.Byte, replica.Received.Byte)
	}
	total := end.Byte
	for _, size := range primary.Sizes[:end.File-from.File] {
		total += size
	}
	return total - min(from.Byte, total), true
}
