package snapshot

import (
	"maps"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/database/proof"
)

// returnTime is how long reports are doubted after a silence. The first beat may have waited for the
// whole outage, and a replica's report rests on the writer's.
const returnTime = 5 * proof.Every

// CutOff reports whether this node has missed two beats of its own. Its record may then be old, and
// another node's silence means nothing.
func (cl *Cluster) CutOff() bool {
	return !cl.Known || cl.Now-cl.Pulses[cl.Self].At > 2*claim.RenewInterval(cl.TTL)
}

// Outdated reports whether an outage of the ledger, here or there, may have left this node with an
// old report of another one.
func (cl *Cluster) Outdated(node string) bool {
	return cl.CutOff() || cl.Promised(node) || cl.returning(node) || cl.returning(cl.Self)
}

func (cl *Cluster) returning(node string) bool {
	at, was := cl.Returned[node]
	return was && cl.Now < at+returnTime
}

// NoteReturns takes a newer record than the pulses have seen. It replaces the map, which earlier
// copies share.
func (cl *Cluster) NoteReturns(now time.Duration, r arbiter.Record) {
	for name, p := range cl.Pulses {
		if n := r.Nodes[name]; n.Boot == p.Node.Boot && n.Renewals != p.Node.Renewals && now >= cl.SilentAt(name) {
			returned := map[string]time.Duration{}
			maps.Copy(returned, cl.Returned)
			returned[name], cl.Returned = now, returned
		}
	}
}
