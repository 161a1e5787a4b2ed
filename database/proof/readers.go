package proof

import (
	"cmp"
	"time"
)

// LagsForReaders reports whether the partner is too far behind to serve readers, while the writer
// could. Readers that the writer serves return at half the limit, so a lag near it moves them once.
// A partner whose lag can't be seen counts as too far behind, and so does one that has restarted and
// is about to be dropped. Data that nobody trusts, such as a backup on trial, do even without a limit,
// and so does a server that refuses new clients.
func (k Known) LagsForReaders(limit time.Duration, onPrimary bool) bool {
	data := k.Record.Groups[k.Group].Data
	primary, standby := k.Side(data.Primary), k.Side(data.Standby)
	if onPrimary {
		limit /= 2
	}
	switch {
	case !k.Alive(primary.Node) || !primary.Writable || primary.Applied == 0:
		return false
	case standby.Up && !standby.Trusted || standby.RefusesEverybody() && !primary.RefusesEverybody():
		return true
	case limit == 0:
		return false
	case !standby.Reports: // its daemon starts, or is of an older release: nothing moves for that
		return onPrimary
	case !standby.Up || standby.Data != primary.Data || standby.RunID != data.RunID:
		return true
	}
	return primary.Applied > standby.Applied+uint64(limit/Every)
}

// NextForReaders names the member that is about to replace a standby which is dropped or out of
// service, if it is good for readers. Otherwise it returns "".
func (k Known) NextForReaders(limit time.Duration) string {
	data := k.Record.Groups[k.Group].Data
	if data.Standby != "" && k.Record.Nodes[data.Standby].OutOfService == "" {
		return ""
	}
	primary := k.Side(data.Primary)
	next := k.Side(cmp.Or(primary.Nominee, primary.Spare))
	lags := next.ReplaysSlowly() || limit > 0 && primary.Applied > next.Applied+uint64(limit/Every)
	// Fresh would be too strict: it is false for a moment whenever two beats of a node overlap.
	if !k.Alive(primary.Node) || !primary.Waits || !next.Up || !k.Alive(next.Node) || lags || k.Obstacle(next.Node) != "" {
		return ""
	}
	return next.Node
}
