package mysql

import (
	"cmp"
	"context"

	"github.com/solevip/solevip/database/dbstate"
)

// The relay log of a standby may be the only copy of acknowledged commits. MySQL keeps it through a
// restart, unless relay_log_recovery is on. solevip needs no such recovery, because it sets
// replication up again after each start.

const keepRelayLog = "SET PERSIST_ONLY relay_log_recovery = OFF"

// discardsRelayLog reports whether the server's next start would give up its relay log.
func (c session) discardsRelayLog(ctx context.Context, f facts) (bool, error) {
	if !f.on("relay_log_recovery") {
		return false, nil
	}
	persisted, err := c.persisted(ctx)
	return err == nil && !isOff(persisted["relay_log_recovery"]), err
}

func isOff(value string) bool { return value == "OFF" || value == "0" }

func (c session) fixRelayRecovery(ctx context.Context, f facts) error {
	if discards, err := c.discardsRelayLog(ctx, f); !discards {
		return err
	}
	return c.Exec(ctx, keepRelayLog)
}

// applyBeforeDiscard applies the relay log if it has transactions from the primary that the primary
// no longer has. Its data were then put back, and these may be the only copy.
func (r *replication) applyBeforeDiscard(ctx context.Context, c, there session, f facts, primary dbstate.Peer) error {
	if f.source() != primary.Address {
		return nil
	}
	theirs, err1 := there.logged(ctx)
	only, err2 := c.lacking(ctx, f.replica["retrieved_gtid_set"], f.replica["executed_gtid_set"], theirs)
	if err := cmp.Or(err1, err2); err != nil || only == "" {
		return err
	}
	return r.role.applyAll(ctx, c)
}
