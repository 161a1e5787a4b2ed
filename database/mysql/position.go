package mysql

import (
	"cmp"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/db/lag"
)

// logPosition is the server's position for db status. gtid_executed grows by a UUID with each new
// primary, so only the part of the current one is reported.
func (s *Server) logPosition(f facts) *lag.Position {
	executed := f.set["gtid_executed"]
	if !f.on("read_only") {
		return s.host.PrimaryPosition(partOf(executed, f.set["server_uuid"]), f.set["log_bin_index"])
	}
	return &lag.Position{
		GTID:     partOf(executed, cmp.Or(f.replica["source_uuid"], f.set["server_uuid"])),
		At:       mysqlbase.Offset(f.replica["relay_source_log_file"], f.replica["exec_source_log_pos"]),
		Received: mysqlbase.Offset(f.replica["source_log_file"], f.replica["read_source_log_pos"]),
	}
}
