package api

import "encoding/json"

// BackupFormat is the format of backups that this version writes and reads.
const BackupFormat = 1

// LedgerBackup is the ledger, to begin it anew from.
type LedgerBackup struct {
	Format  int             `json:"format"`
	Cluster string          `json:"cluster"`
	Node    string          `json:"node"`    // that was asked
	At      string          `json:"at"`      // RFC 3339, its wall clock
	Current bool            `json:"current"` // a majority agreed that it was so; false: what the node saw last
	Record  json.RawMessage `json:"record"`
	Backend string          `json:"backend,omitempty"` // that kept the ledger; "" for the embedded one
}

// SealRequest seals the ledger, or ends its seal.
type SealRequest struct {
	Operator string `json:"operator"`
}

// LedgerGCAnswer is what a clean-up of the ledger found.
type LedgerGCAnswer struct {
	Removed []string `json:"removed"` // "node db3", "group mysql"
	Kept    []string `json:"kept"`    // with the reason
}

// LedgerConfirmRequest is an operator's word that a ledger which went back may be acted on.
type LedgerConfirmRequest struct {
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
}
