package replstate

import (
	"strconv"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/db/lag"
)

// logPosition is the server's position for db status. A standby reports its timeline only while its
// WAL receiver runs. Missing values parse as 0, which is unknown.
func (f Facts) logPosition() *lag.Position {
	timeline, _ := strconv.ParseUint(f.Server["timeline"], 16, 32)
	if f.Standby() {
		timeline, _ = strconv.ParseUint(f.Receiver["received_tli"], 10, 32)
	}
	at, _ := wal.ParseLSN(f.Server["at"])
	received, _ := wal.ParseLSN(f.Server["received"])
	return &lag.Position{Timeline: uint32(timeline), LSN: f.Server["at"], At: lag.Offset{Byte: uint64(at)}, Received: lag.Offset{Byte: uint64(received)}}
}
