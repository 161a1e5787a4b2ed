package mysqlbase

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// ResumeSteps is the step of db detach for a stopped replica, or none if it has no source. A server
// starts with replication stopped, and solevip doesn't resume it during a maintenance or a detach.
// The text giveUp tells the operator how to do without replication.
func ResumeSteps(
	source netip.AddrPort, giveUp string, follow func(context.Context, dbstate.Peer, bool) error,
) []database.Step {
	if !source.IsValid() {
		return nil
	}
	resume := func(ctx context.Context) error {
		if err := follow(ctx, dbstate.Peer{Node: "the primary", Address: source}, false); err != nil {
			return fmt.Errorf("resume replication: %w; to detach this server without replication, %s", err, giveUp)
		}
		return nil
	}
	return []database.Step{{Text: "resume replication from " + source.String(), Do: resume}}
}
