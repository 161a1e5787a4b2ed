package mysqlbase

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
)

// Shared has the methods of [database.Driver] that are the same for MariaDB and MySQL. A driver embeds
// it beside its six parts, whose methods take precedence over those of the embedded types.
type Shared struct {
	*Host
	*Rebuilder
	*Rehearsal
}

// Stopped implements [database.Probe].
func (s Shared) Stopped() dbstate.Stop { return s.Unit().Stopped() }

// AwaitExit implements [database.Probe].
func (s Shared) AwaitExit(ctx context.Context) error { return s.Find().AwaitExiting(ctx) }

// ReadNote implements [database.Seeder].
func (s Shared) ReadNote(context.Context) ([]byte, error) { return local.ReadFindings(s.o.Data) }

// WriteNote implements [database.Seeder].
func (s Shared) WriteNote(_ context.Context, text []byte) error {
	return local.WriteFindings(s.o.Data, text)
}

// FeedsRewind is false, because these servers don't rewind.
func (Shared) FeedsRewind(context.Context) (bool, error) { return false, nil }

// Flush does nothing, because a demotion doesn't shut these servers down.
func (Shared) Flush(context.Context) error { return nil }

// OverrideLimits does nothing, because a replica starts with any limits.
func (Shared) OverrideLimits(context.Context) error { return nil }

// RestoreLimits has nothing to undo.
func (Shared) RestoreLimits(context.Context) error { return nil }

// ReadRemovals lists the transactions that solevip has removed.
func (s Shared) ReadRemovals() ([]string, error) { return local.ReadRemovals(s.o.Data) }

// AddRemoval adds to that list.
func (s Shared) AddRemoval(positions string) { local.AddRemoval(s.o.Log, s.o.Data, positions) }
