package proof

import "github.com/solevip/solevip/database/internal/lag"

// Replication is what a member reports for its row in db status. No [Level] follows from it, and it
// never causes a ledger write: it is sent with the next lease renewal.
type Replication struct {
	lag.Position
	// LagMS and LagBytes are relative to [Facts.Source]. They are nil when unknown.
	LagMS    *int64  `json:"lag_ms,omitempty"`
	LagBytes *uint64 `json:"lag_bytes,omitempty"`

	Port       uint16 `json:"port,omitempty"`
	Starting   bool   `json:"starting,omitempty"`
	Rebuilding bool   `json:"rebuilding,omitempty"` // by a base backup, a restore or a rewind
	Stale      bool   `json:"stale,omitempty"`      // the daemon's check of the server is overdue
}
