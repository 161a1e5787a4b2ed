package fitness

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
)

// ForReaders returns why the local node must not hold g, the readers' addresses of the database
// group db, or "". db is nil if this node does not know that group.
//
// Every healthy replica is fit, and such a group never preempts, so it stays where it is. The primary
// is fit only while no replica is, or while it has the group and waits for its first standby. The holder
// stays fit while an outage of the ledger hides its lag.
func ForReaders(cl *snapshot.Cluster, g, db *snapshot.Group) string {
	if db == nil {
		db = &snapshot.Group{LedgerName: g.Config.Reads}
	}
	r := readers{
		cl: cl, g: g, known: Proof(cl, db),
		data: cl.Record.Groups[db.LedgerName].Data, holder: cl.Record.Groups[g.LedgerName].Holder.Node,
	}
	switch {
	case r.data.Primary == "":
		return fmt.Sprintf("no primary has been chosen for %s yet", g.Config.Reads)
	case cl.Self != r.data.Primary:
		return r.whyIneligible(cl.Self)
	case r.holder == cl.Self && r.data.Standby == "" && r.known.Side(cl.Self).Waits:
		return "" // replies may be held until it has a standby, and a move would reset those logins
	case !r.staysInOutage(cl.Self) && slices.ContainsFunc(g.Config.Members, r.isReadyReplica):
		return fmt.Sprintf("the read-only VIP of %s belongs on a replica", g.Config.Reads)
	}
	return ""
}

// readers is what decides the place of a readers' group.
type readers struct {
	cl     *snapshot.Cluster
	g      *snapshot.Group
	known  proof.Known
	data   arbiter.Data
	holder string
}

func (r readers) staysInOutage(node string) bool {
	replica := node
	if node == r.data.Primary {
		replica = r.data.Standby
	}
	return node == r.holder && (r.cl.Outdated(r.data.Primary) || r.cl.Outdated(replica))
}

func (r readers) whyIneligible(node string) string {
	switch {
	case r.cl.Record.Nodes[node].Drain.State.Disrupts():
		return node + " is being drained"
	case snapshot.Passive(r.g.Config.Async, r.data, node): // failsafe mode has no promise of such a member
		return verdict.AlwaysAsynchronous(r.g.Config.Reads, node).What
	case r.staysInOutage(node):
		return ""
	}
	return r.known.WhyNoReaders(node, r.holder, r.g.Config.MaxLag)
}

// isReadyReplica also needs the member's own word, so the primary never leaves the group to nobody.
func (r readers) isReadyReplica(node string) bool {
	isPresent := !r.cl.Silent(node) && !r.cl.Record.Nodes[node].Fenced || r.staysInOutage(node)
	return node != r.data.Primary && isPresent && Obstacle(r.cl, r.g, node) == "" && r.whyIneligible(node) == ""
}

// FailsReaders reports whether a replica is no good for readers, by its own word. A node that is cut
// off from the ledger has no other.
func FailsReaders(s snapshot.Server, maxLag time.Duration) bool {
	r := s.Report
	return !r.Serves && (!r.Up || !r.Connected || maxLag > 0 && (!r.Applying || r.Lag > maxLag))
}
