package daemon

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/internal/problem"
)

// exportTime is how long a read of the ledger may take for a backup.
const exportTime = 5 * time.Second

var errNoLedger = &api.Error{What: "no group of this cluster has a ledger: there is nothing to export"}

// backup is an export without its record.
func (q *requests) backup() api.LedgerBackup {
	return api.LedgerBackup{Format: api.BackupFormat, Cluster: q.o.Cluster, Node: q.o.Node, At: time.Now().UTC().Format(time.RFC3339), Current: true, Backend: q.o.Backend}
}

// ExportLedger is the ledger as a backup: as it is now, by a read that a majority agreed on, or,
// when stale is enough, as this node saw it last.
func (q *requests) ExportLedger(ctx context.Context, stale bool) (api.LedgerBackup, error) {
	b := q.backup()
	if q.o.Ledger == nil {
		return b, errNoLedger
	}
	limited, cancel := context.WithTimeout(ctx, exportTime)
	defer cancel()
	r, err := q.o.Ledger.Read(limited)
	if err != nil {
		if !stale {
			return b, &api.Error{What: fmt.Sprintf("the ledger can't be read now: %v", err), Hint: "what this node saw last can be exported with --stale"}
		}
		b.Current = false
		if r = q.client.newest(); q.client.seen.Load() == nil {
			return b, &api.Error{What: "this node has seen nothing of the ledger since it was started", Hint: "ask another node, or use an earlier backup"}
		}
	}
	b.Record, err = json.Marshal(r)
	return b, err
}

// SealLedger implements [api.SealNode].
func (q *requests) SealLedger(ctx context.Context, req api.SealRequest) (api.LedgerBackup, error) {
	if q.o.Ledger == nil {
		return api.LedgerBackup{}, errNoLedger
	}
	if h, is := q.o.Ledger.(Host); is && len(h.Served()) > 0 {
		return api.LedgerBackup{}, &api.Error{
			What: "these nodes keep the ledgers of other clusters, which an export leaves out",
			Hint: "move each of those ledgers from its own nodes; to replace arbiters, use solevip cluster add and solevip cluster remove",
		}
	}
	if err := q.client.agree(ctx, arbiter.Seal{Node: q.o.Node, ID: rand.Text(), Operator: req.Operator}); err != nil {
		return api.LedgerBackup{}, disagreement(err)
	}
	q.log.Warn("the ledger was sealed for a move: no group changes its holder, and nobody is fenced", "operator", req.Operator)
	return q.ExportLedger(ctx, true) // the loop has seen the seal, and whatever followed it is as good
}

// UnsealLedger implements [api.SealNode]. The ledger imports its own export. It skips the era of any
// other import of that export, so nodes that have joined such a ledger may come back.
func (q *requests) UnsealLedger(ctx context.Context, req api.SealRequest) error {
	if q.o.Ledger == nil {
		return errNoLedger
	}
	r, err := q.stillHere(ctx)
	if err != nil {
		return err
	}
	next := arbiter.Imported(r, rand.Text()).After(r.Era() + 1)
	if err := q.client.agree(ctx, arbiter.Import{Node: q.o.Node, Record: next}); err != nil {
		return disagreement(err)
	}
	q.log.Warn("the move of the ledger was called off", "operator", req.Operator)
	return nil
}

// stillHere returns the sealed ledger once it is proved that no import of its export has given out a group.
func (q *requests) stillHere(ctx context.Context) (arbiter.Record, error) {
	var before arbiter.Record
	for until := time.Now().Add(2 * q.o.TTL); ; sysclock.Sleep(ctx, claim.Beat(q.o.TTL)/2) {
		r, err := q.client.readNow(ctx)
		switch {
		case err != nil:
			return r, disagreement(fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err))
		case !r.Sealed():
			return r, &api.Error{What: "the ledger is not sealed: there is no move to call off"}
		case !before.Sealed():
			before = r
		}
		gone := slices.DeleteFunc(q.o.witnesses(r), func(node string) bool { return r.Nodes[node].Beat > before.Nodes[node].Beat })
		if len(gone) == 0 {
			return r, nil
		}
		if time.Now().After(until) {
			return r, &api.Error{
				What: fmt.Sprintf("%s doesn't renew in this ledger, and may hold groups by the new one: the seal stays", gone[0]),
				Hint: fmt.Sprintf("start %s with the former file; if it has joined the new ledger, finish the move", gone[0]),
			}
		}
	}
}

// witnesses are the nodes whose beats in a sealed ledger show that no import of it has acted. An
// import waits for a group's holder. It gives a group without one to any member that joins.
func (o *Options) witnesses(r arbiter.Record) (nodes []string) {
	for _, g := range o.Groups {
		if holder := r.Groups[g.Name].Holder; !holder.IsZero() {
			nodes = append(nodes, holder.Node)
		} else if g.Protection != arbiter.ProtectVRRP {
			nodes = append(nodes, peers(g.Priority, "")...)
		}
	}
	return nodes
}

// moving warns of a ledger whose move isn't finished.
func (v *view) moving() []api.Problem {
	if v.record.Sealed() {
		// Unsealing is no Command: after the import it would leave two ledgers that give out groups.
		return []api.Problem{{
			Code: problem.LedgerSealed, What: v.record.Seal.Operator + " sealed the ledger for a move, so there is no failover",
			Remedy: "run solevip ledger import with the new file, then restart the daemons with it, holders last. To call the move off: solevip ledger unseal",
		}}
	}
	return present(v.record.AbsenceProblem())
}
