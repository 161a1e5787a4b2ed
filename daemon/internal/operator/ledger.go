package operator

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Ledger serves the requests about the ledger itself: backups, moves, voters and cleaning.
type Ledger struct {
	Self, Cluster, BackendName string
	TTL                        time.Duration
	Nodes, Groups              []string // of the configuration
	GroupConfigs               map[string]*snapshot.GroupConfig
	Backend                    ledger.Backend
	Can                        ledger.Abilities
	Client                     *ledger.Client
	Log                        *slog.Logger
}

// exportTime is how long a read of the ledger may take for a backup.
const exportTime = 5 * time.Second

var errNoLedger = &api.Error{What: "no group of this cluster has a ledger: there is nothing to export"}

// backup is an export without its record.
func (q *Ledger) backup() api.LedgerBackup {
	return api.LedgerBackup{Format: api.BackupFormat, Cluster: q.Cluster, Node: q.Self, At: time.Now().UTC().Format(time.RFC3339), Current: true, Backend: q.BackendName}
}

// LedgerExport returns a backup from a read that a majority agreed on. If that fails and stale is
// set, it returns the last record that this node saw.
func (q *Ledger) LedgerExport(ctx context.Context, stale bool) (api.LedgerBackup, error) {
	b := q.backup()
	if !q.Client.HasLedger() {
		return b, errNoLedger
	}
	limited, cancel := context.WithTimeout(ctx, exportTime)
	defer cancel()
	r, err := q.Backend.Read(limited)
	if err != nil {
		if !stale {
			return b, &api.Error{What: fmt.Sprintf("the ledger can't be read now: %v", err), Hint: "--stale exports the last state that this node saw"}
		}
		b.Current = false
		if r = q.Client.Newest(); !q.Client.HasRecord() {
			return b, &api.Error{What: "this node has not reached the ledger since it started", Hint: "run the command on another node, or use an earlier backup"}
		}
	}
	b.Record, err = json.Marshal(r)
	return b, err
}

// LedgerSeal freezes the ledger for a move, and exports it.
func (q *Ledger) LedgerSeal(ctx context.Context, req api.SealRequest) (api.LedgerBackup, error) {
	if !q.Client.HasLedger() {
		return api.LedgerBackup{}, errNoLedger
	}
	if q.Can.Served != nil && len(q.Can.Served()) > 0 {
		return api.LedgerBackup{}, &api.Error{
			What: "these nodes keep the ledgers of other clusters, which an export leaves out",
			Hint: "move each of those ledgers from its own nodes; to replace arbiters, use solevip cluster add and solevip cluster remove",
		}
	}
	if err := q.Client.Agree(ctx, arbiter.Seal{Node: q.Self, ID: rand.Text(), Operator: req.Operator}); err != nil {
		return api.LedgerBackup{}, ledger.Explain(err)
	}
	q.Log.Warn("an operator froze the cluster state to migrate it to another store: no failover or fencing until that is done", "operator", req.Operator)
	return q.LedgerExport(ctx, true) // a stale record will do: the loop has seen the seal
}

// LedgerUnseal calls a move off. The ledger imports its own export. It skips the era of any
// other import of that export, so nodes that have joined such a ledger may come back.
func (q *Ledger) LedgerUnseal(ctx context.Context, req api.SealRequest) error {
	if !q.Client.HasLedger() {
		return errNoLedger
	}
	r, err := q.stillHere(ctx)
	if err != nil {
		return err
	}
	next := arbiter.Imported(r, rand.Text()).After(r.Era() + 1)
	if err := q.Client.Agree(ctx, arbiter.Import{Node: q.Self, Record: next}); err != nil {
		return ledger.Explain(err)
	}
	q.Log.Warn("the ledger migration was cancelled", "operator", req.Operator)
	return nil
}

// stillHere returns the sealed ledger once it is proved that no import of its export has given out
// a group.
func (q *Ledger) stillHere(ctx context.Context) (arbiter.Record, error) {
	var before arbiter.Record
	for until := time.Now().Add(2 * q.TTL); ; sleep.For(ctx, claim.RenewInterval(q.TTL)/2) {
		r, err := q.Client.Read(ctx)
		switch {
		case err != nil:
			return r, ledger.Explain(fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err))
		case !r.Sealed():
			return r, &api.Error{What: "the ledger is not sealed: there is no migration to cancel"}
		case !before.Sealed():
			before = r
		}
		gone := slices.DeleteFunc(q.witnesses(r), func(node string) bool { return r.Nodes[node].Renewals > before.Nodes[node].Renewals })
		if len(gone) == 0 {
			return r, nil
		}
		if time.Now().After(until) {
			return r, &api.Error{
				What: fmt.Sprintf("%s doesn't renew its lease in this ledger, and may hold groups in the new one: the ledger stays sealed", gone[0]),
				Hint: fmt.Sprintf("start %s with the previous configuration; if it has joined the new ledger, finish the migration", gone[0]),
			}
		}
	}
}

// witnesses are the nodes whose beats in a sealed ledger show that no import of it has acted. An
// import waits for a group's holder. It gives a group without one to any member that joins.
func (q *Ledger) witnesses(r arbiter.Record) (nodes []string) {
	for _, name := range q.Groups {
		g := q.GroupConfigs[name]
		if holder := r.Groups[name].Holder; !holder.IsZero() {
			nodes = append(nodes, holder.Node)
		} else if g.Protection != arbiter.ProtectVRRP {
			nodes = append(nodes, slices.Sorted(maps.Keys(g.Priority))...)
		}
	}
	return nodes
}

// clusterTime is how long a change of the voters may take. A new node copies the ledger first.
const clusterTime = 30 * time.Second

// ChangeCluster gives a node of the cluster a vote in the ledger, or takes it away.
func (q *Ledger) ChangeCluster(ctx context.Context, req api.ClusterRequest) (api.ClusterAnswer, error) {
	if q.Can.Voters == nil {
		return api.ClusterAnswer{}, &api.Error{
			What: "this daemon has no embedded ledger, so it can't change the voters",
			Hint: "with remote arbiters run the command on one of them; with etcd, see etcdctl member; with protection vrrp alone there is no ledger",
		}
	}
	do := q.Can.AddNode
	switch req.Do {
	case api.ClusterAdd:
	case api.ClusterRemove:
		do = q.Can.RemoveNode
	default:
		return api.ClusterAnswer{}, &api.Error{What: fmt.Sprintf("unknown change of the cluster %q", req.Do), Hint: "use the command of the same release as the daemon"}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, clusterTime, fmt.Errorf("not done after %v", clusterTime))
	defer cancel()
	if err := q.checkLastVoter(ctx, req); err != nil {
		return api.ClusterAnswer{}, err
	}
	voters, changed, err := do(ctx, req.Node)
	if err != nil {
		return api.ClusterAnswer{}, &api.Error{What: err.Error(), Hint: "see solevip status; running the command again does no harm"}
	}
	q.Log.Warn("an operator changed the Raft voters", "change", req.Do, "target", req.Node, "changed", changed, "voters", voters)
	a := api.ClusterAnswer{Do: req.Do, Node: req.Node, Changed: changed, Voters: voters}
	if req.Do == api.ClusterRemove {
		a.Keeps = keeps(q.Client.Newest(), req.Node)
	}
	return a, nil
}

// checkLastVoter refuses an unconfirmed removal that would leave the ledger on a single disk.
func (q *Ledger) checkLastVoter(ctx context.Context, req api.ClusterRequest) error {
	if req.Do != api.ClusterRemove || req.Confirmed {
		return nil
	}
	voters, err := q.Can.Voters(ctx)
	if err != nil {
		return &api.Error{What: err.Error(), Hint: "nothing was changed; see solevip status"}
	}
	if i := slices.Index(voters, req.Node); i >= 0 && len(voters) == 2 {
		return &api.Error{
			What: fmt.Sprintf("%s would be the only voter: if it fails, no failover is possible, protected VIPs may go down, and no other disk has the ledger", voters[1-i]),
			Hint: "add another voter first, or confirm with --yes-i-mean " + req.Node, Unconfirmed: true,
		}
	}
	return nil
}

// keeps names the groups that a node holds or may still have up. Losing its vote does not change
// that.
func keeps(r arbiter.Record, node string) []string {
	var out []string
	for name, g := range r.Groups {
		if g.Holder.Node == node || g.Suspect.Node == node {
			out = append(out, name)
		}
	}
	slices.SortFunc(out, strings.Compare)
	return out
}

var errNotEtcd = &api.Error{
	What: "this cluster's ledger is not on etcd", Hint: "ledger gc and ledger confirm are for backend: etcd",
}

// LedgerGC removes from the ledger what is left of nodes and groups that the file doesn't name.
func (q *Ledger) LedgerGC(ctx context.Context) (api.LedgerGCAnswer, error) {
	if q.Can.Clean == nil {
		return api.LedgerGCAnswer{}, errNotEtcd
	}
	removed, kept, err := q.Can.Clean(ctx, slices.Clone(q.Nodes), slices.Clone(q.Groups))
	if err != nil {
		return api.LedgerGCAnswer{}, &api.Error{What: fmt.Sprint(err), Hint: "see solevip status, and try again"}
	}
	q.Log.Warn("the ledger was cleaned", "removed", removed, "kept", kept)
	return api.LedgerGCAnswer{Removed: removed, Kept: kept}, nil
}

// LedgerConfirm records an operator's statement that a ledger which went back in time may be used.
func (q *Ledger) LedgerConfirm(ctx context.Context, r api.LedgerConfirmRequest) error {
	if q.Can.Confirm == nil {
		return errNotEtcd
	}
	if err := q.Can.Confirm(ctx, r.Operator, r.Reason, slices.Clone(q.Groups)); err != nil {
		return &api.Error{What: fmt.Sprint(err), Hint: "see solevip status"}
	}
	return nil
}
