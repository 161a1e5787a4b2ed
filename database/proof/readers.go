package proof

import (
	"fmt"
	"time"
)

// WhyNoReaders says why a replica must not have the readers' VIP, or "". holder has that VIP now, and
// limit is max_lag, or 0.
//
// Each move closes the readers' connections, so the holder loses the VIP only for a proved fault. It
// keeps it while it changes its source or its role. Any other replica must have followed the primary
// since the last promotion. No text has a number that changes by itself.
func (k Known) WhyNoReaders(node, holder string, limit time.Duration) string {
	data := k.Record.Groups[k.Group].Data
	s, primary := k.Side(node), k.Side(data.Primary)
	follows := node == data.Standby || s.Receiving || s.Compared != 0 && s.Compared == data.Epoch
	switch {
	case data.IsDetached():
		return "the database is detached"
	case !s.Reports && (node == holder || node == data.Standby && (holder != data.Primary || limit == 0)):
		return "" // its daemon starts, and nothing moves for that
	case !s.Reports:
		return node + " has not reported its database state yet"
	case s.Leaves():
		return "the database server of " + node + " is being stopped"
	case !s.Up && node == holder && s.RunID != "":
		return "" // a busy server may miss a check
	case !s.Up:
		return s.notUpReason().Why
	case !s.Trusted: // such as a backup on trial
		return Untrusted(node)
	case s.Breaks != "" || s.Diverged() || s.DeadEnd != "":
		return node + " is not a healthy replica"
	case s.RefusesEverybody() && !primary.RefusesEverybody():
		return "the database server of " + node + " refuses new clients"
	case !follows && node != holder:
		return node + " is not replicating from " + data.Primary
	}
	return k.whyBehindForReaders(s, holder, limit)
}

// whyBehindForReaders compares a replica's heartbeats with the primary's. Readers that the primary
// serves return at half the limit, so a lag near it moves them once.
func (k Known) whyBehindForReaders(s Side, holder string, limit time.Duration) string {
	data := k.Record.Groups[k.Group].Data
	newest := k.Side(data.Primary)
	if !k.Alive(newest.Node) || !newest.Writable || newest.Applied == 0 {
		if newest = k.Side(data.Standby); s.Node == holder || s.Node == newest.Node || newest.Applied == 0 {
			return "" // no other server is known to be better
		}
	}
	allowed := uint64(limit / Every)
	if holder == data.Primary {
		allowed /= 2
	}
	switch {
	case !s.Receiving && newest.Applied > max(s.Received, s.Applied)+MaxLag && !s.Fed:
		return s.Node + " is not replicating from " + data.Primary
	case limit > 0 && (s.Data != newest.Data || newest.Applied > s.Applied+allowed):
		return fmt.Sprintf("%s is too far behind for max_lag (%v)", s.Node, limit)
	}
	return ""
}
