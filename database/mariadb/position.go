package mariadb

import (
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/db/lag"
)

// logPosition is the server's position for db status.
func (s *Server) logPosition(f facts) *lag.Position {
	if f.open() {
		return s.host.PrimaryPosition(f.position().String(), f.set["log_bin_index"])
	}
	return &lag.Position{
		GTID:     f.position().String(),
		At:       mysqlbase.Offset(f.replica["relay_master_log_file"], f.replica["exec_master_log_pos"]),
		Received: mysqlbase.Offset(f.replica["master_log_file"], f.replica["read_master_log_pos"]),
	}
}
