package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// Databases serves the requests about the databases behind groups.
type Databases struct {
	Self, RunDir string
	Servers      map[string]Server // this node's, by group
	Copies       Copies
	Fences       *Fences
	Loop         Loop
	Client       *ledger.Client
	Log          *slog.Logger
}

// Server is a database server on this node.
type Server struct {
	Keeper *database.Keeper
	Backup *database.RestoreCommand // nil if new data come from the writer
	// VerifyOn has another member compare its replica. It is nil if the members have no channel.
	VerifyOn func(context.Context, string, verify.Request, func(verify.Progress)) (verify.Result, error)
}

// Copies gets a copy of a group's data from another node.
type Copies interface {
	Get(ctx context.Context, node, group string) (io.ReadCloser, error)
	// GetOrigin fetches the primary's description of its data, to verify a restored backup.
	GetOrigin(ctx context.Context, node, group string, into any) error
}

// Detach records in the ledger that solevip no longer manages this node's server, or manages it
// again.
func (q *Databases) Detach(ctx context.Context, req api.DetachRequest) error {
	cl, g, err := q.Loop.Group(ctx, req.Group)
	if err != nil {
		return err
	}
	command, err := planDetach(cl, g, req)
	if err != nil || req.DryRun {
		return err
	}
	marker := rundir.Detached(q.RunDir, req.Group)
	if req.Undo {
		if err := marker.Remove(); err != nil {
			return err
		}
	}
	if err := q.Client.Agree(ctx, command); err != nil {
		return ledger.Explain(err)
	}
	if req.Undo || req.Forget {
		return nil
	}
	if err := q.Servers[req.Group].Keeper.AwaitDetached(ctx); err != nil {
		return err
	}
	return marker.Write("")
}

// planDetach returns a command that the ledger would accept now. g is nil for an unknown group.
func planDetach(cl *snapshot.Cluster, g *snapshot.Group, req api.DetachRequest) (arbiter.Command, error) {
	if g == nil || !g.Config.Member {
		return nil, &api.Error{What: fmt.Sprintf("%s is not a member of a group %q", cl.Self, req.Group), Hint: "run the command on a member; see solevip status"}
	}
	name := g.LedgerName
	in := cl.Record.Groups[name]
	var c arbiter.Command = arbiter.Detach{Node: cl.Self, Group: name, Epoch: in.Epoch, Operator: req.Operator, Undo: req.Undo, Seen: in.Data.Serial}
	switch {
	case !req.Forget && g.Server == nil:
		return nil, &api.Error{What: fmt.Sprintf("group %s has no database in the configuration", req.Group), Hint: "put database: back into the group, then: solevip reload"}
	case req.Primary != "" && req.Primary != in.Data.Primary:
		return nil, &api.Error{What: fmt.Sprintf("%s is not the primary of %s any more", req.Primary, req.Group), Hint: "run the command again"}
	case !req.Forget:
	case in.Data.Primary != "" && !in.Data.IsDetached():
		return nil, &api.Error{What: fmt.Sprintf("the database of %s is not detached", req.Group), Hint: "on every member: solevip db detach " + req.Group}
	case g.Config.Database:
		return nil, &api.Error{What: fmt.Sprintf("group %s still has a database in the configuration", req.Group), Hint: "take database: out of every node's configuration, then: solevip reload"}
	default:
		c = arbiter.AcceptLoss{Node: cl.Self, Group: name, Epoch: in.Epoch, Operator: req.Operator, Reason: "db detach --forget"}
	}
	if _, err := arbiter.Apply(cl.Record, c); err != nil {
		return nil, &api.Error{What: err.Error(), Hint: "nothing was changed; solevip status shows what the group waits for"}
	}
	return c, nil
}

// AcceptLoss records an operator's statement that a node has the authoritative data. A silent primary
// is fenced first, because it may still be writing.
func (q *Databases) AcceptLoss(ctx context.Context, req api.AcceptLossRequest) error {
	c, silent, err := q.prepareAcceptLoss(ctx, req)
	if err == nil && silent != "" {
		if _, err = q.Fences.FenceOff(ctx, api.FenceOffRequest{
			Node: silent, Operator: req.Operator, Reason: req.Reason,
		}); err == nil {
			c, _, err = q.prepareAcceptLoss(ctx, req)
		}
	}
	if err != nil {
		return err
	}
	if err := q.Client.Agree(ctx, c); err != nil {
		return ledger.Explain(err)
	}
	return nil
}

// CheckAcceptLoss returns the error with which [Databases.AcceptLoss] would refuse. It changes nothing.
func (q *Databases) CheckAcceptLoss(ctx context.Context, req api.AcceptLossRequest) error {
	c, silent, err := q.prepareAcceptLoss(ctx, req)
	switch {
	case err != nil:
	case !q.Client.HasLedger():
		err = &api.Error{What: "no group of this cluster has a database", Hint: "see solevip status"}
	case silent != "":
		_, err = q.Fences.FenceOff(ctx, api.FenceOffRequest{
			Node: silent, Operator: req.Operator, Reason: req.Reason, DryRun: true,
		})
	default:
		err = q.Client.Try(ctx, c)
	}
	return err
}

// prepareAcceptLoss returns the command for a request, and the primary that must be fenced first, if
// any.
func (q *Databases) prepareAcceptLoss(ctx context.Context, req api.AcceptLossRequest) (c arbiter.AcceptLoss, silent string, err error) {
	cl, g, err := q.Loop.Group(ctx, req.Group)
	if err != nil {
		return c, "", err
	}
	c, err = planAcceptLoss(cl, g, req)
	if err == nil {
		err = refuseUnconfirmed(cl, c, g.Config.Protection)
	}
	if silent = silentPrimary(cl, c.Group); err == nil && silent != "" {
		if _, refused := c.AfterFence(cl.Record); refused != nil { // the fence would be in vain
			err = ledger.Explain(refused)
		} else if successors := cl.Record.Nodes[silent].Successors; successors.Exclude(cl.Self) {
			err = &api.Error{
				What: fmt.Sprintf("%s is not confirmed powered off, and %s can't tell whether it still serves in failsafe mode", silent, cl.Self),
				Hint: fmt.Sprintf("run this command on %s, or first: solevip fence off %s --force; if that node is certainly off: solevip fence confirm %[2]s", successors.Names()[0], silent),
			}
		}
	}
	return c, silent, err
}

// refuseUnconfirmed refuses to replace a silent primary under protection lease, where nothing powers it off.
func refuseUnconfirmed(cl *snapshot.Cluster, c arbiter.AcceptLoss, configured arbiter.Protection) error {
	after, _ := arbiter.Apply(cl.Record, c) // the caller reports a refusal
	g := after.Groups[c.Group]
	node := cmp.Or(silentPrimary(cl, c.Group), g.Suspect.Node)
	leased := g.Protection == arbiter.ProtectLease || configured == arbiter.ProtectLease // a restored ledger says fence
	if !leased || g.Data.IsDetached() || node == "" || !cl.Silent(node) {
		return nil
	}
	return &api.Error{
		What: node + " is not responding, and its database server may still accept writes: protection lease powers no node off",
		Hint: "nothing was changed; power off " + node + ", run " + problem.Solevip("fence", "confirm", node) + ", and then repeat this command",
	}
}

// silentPrimary returns the node that the ledger has as the promoted primary if it is silent, or
// else "".
func silentPrimary(cl *snapshot.Cluster, group string) string {
	g := cl.Record.Groups[group]
	if g.Writes() && cl.Silent(g.Holder.Node) {
		return g.Holder.Node
	}
	return ""
}

func planAcceptLoss(cl *snapshot.Cluster, g *snapshot.Group, req api.AcceptLossRequest) (arbiter.AcceptLoss, error) {
	if g == nil {
		return arbiter.AcceptLoss{}, &api.Error{What: fmt.Sprintf("no group is called %q", req.Group), Hint: "see solevip status"}
	}
	name := g.LedgerName
	in := cl.Record.Groups[name]
	_, member := g.Config.Priority[req.To]
	switch {
	case !g.Config.Database && req.To != "" && g.Config.Member:
		return arbiter.AcceptLoss{}, &api.Error{What: fmt.Sprintf("group %s has no database in the configuration", req.Group), Hint: "write database: mariadb in the group, on every node, then: solevip reload"}
	case req.To != "" && !member:
		return arbiter.AcceptLoss{}, &api.Error{What: fmt.Sprintf("%q is not a member of group %s", req.To, req.Group), Hint: "the configuration lists the members"}
	case req.First && in.Data.Primary != "":
		return arbiter.AcceptLoss{}, &api.Error{
			What: fmt.Sprintf("%s is already initialized: %s was the last primary", req.Group, in.Data.Primary),
			Hint: "see solevip db status; to begin with another node's data: solevip db accept-loss " + req.Group,
		}
	case req.First && awaitsCopy(cl, g, req.To):
		return arbiter.AcceptLoss{}, &api.Error{What: fmt.Sprintf("%s has not reported its database server yet", req.To), Hint: "see solevip db status, and try again"}
	}
	if err := refuseIfPromised(cl, in.Data.Primary); err != nil {
		return arbiter.AcceptLoss{}, err
	}
	return arbiter.AcceptLoss{Node: cl.Self, Group: name, Epoch: in.Epoch, To: req.To, Operator: req.Operator, Reason: req.Reason}, nil
}

// awaitsCopy reports whether a node has yet to report which copy its server has. The ledger would
// take it for a server without copy ids, and trust every replica.
func awaitsCopy(cl *snapshot.Cluster, g *snapshot.Group, node string) bool {
	if !g.Config.Database || node == "" {
		return false
	}
	reported, _ := cl.Record.Nodes[node].Server(g.LedgerName)
	return reported.RunID == "" && reported.Copy == ""
}

// planRebuild chooses the source of a rebuild.
func (q *Databases) planRebuild(ctx context.Context, req api.RebuildRequest) (api.RebuildAnswer, error) {
	cl, g, err := q.withServer(ctx, req.Group)
	if err != nil {
		return api.RebuildAnswer{}, err
	}
	primary := cl.Record.Groups[g.LedgerName].Data.Primary
	switch primary {
	case "":
		return api.RebuildAnswer{}, &api.Error{What: "no primary has been chosen yet for " + req.Group, Hint: "on the node that has the data: solevip db init " + req.Group}
	case cl.Self:
		return api.RebuildAnswer{}, &api.Error{What: fmt.Sprintf("%s is the primary, so it cannot be rebuilt", cl.Self), Hint: "run the command on the replica that needs the rebuild"}
	}
	backup := q.Copies != nil && q.Servers[req.Group].Backup != nil && !req.FromPrimary
	return api.RebuildAnswer{From: primary, Backup: backup}, nil
}

// CheckRebuild makes the checks with which [Databases.Rebuild] begins. It changes nothing.
func (q *Databases) CheckRebuild(ctx context.Context, req api.RebuildRequest) (c api.RebuildCheck, _ error) {
	a, err := q.planRebuild(ctx, req)
	if err != nil {
		return c, err
	}
	server := q.Servers[req.Group]
	if a.Backup {
		c.Command = server.Backup.Path
	}
	if c.DataDirectory, err = server.Keeper.CheckRebuild(ctx, a.Backup); err != nil {
		return c, &api.Error{What: fmt.Sprintf("%s can't be rebuilt: %v", q.Self, err), Hint: "nothing was changed; see " + problem.Solevip("db", "status", req.Group)}
	}
	return c, nil
}

// Rebuild replaces this node's copy of a group's data by one of the writer's.
func (q *Databases) Rebuild(ctx context.Context, req api.RebuildRequest) (api.RebuildAnswer, error) {
	a, err := q.planRebuild(ctx, req)
	if err != nil {
		return a, err
	}
	server := q.Servers[req.Group]
	hint := "the old data is unchanged; fix the cause and run the command again"
	if a.Backup {
		hint += ", or copy from the primary: " + problem.Solevip("db", "rebuild", req.Group, "--from-writer")
		err = server.Keeper.Restore(ctx, *server.Backup, func(ctx context.Context, node string, into any) error {
			return q.Copies.GetOrigin(ctx, node, req.Group, into)
		})
	} else {
		err = server.Keeper.RebuildFrom(ctx, func() (io.ReadCloser, error) { return q.Copies.Get(ctx, a.From, req.Group) })
	}
	if err != nil {
		q.Log.Warn("database rebuild failed", "group", req.Group, "error", err)
	}
	switch {
	case errors.Is(err, database.ErrCopyNotTrusted):
		return api.RebuildAnswer{}, &api.Error{What: err.Error(), Hint: "see solevip db status, and run the command again"}
	case a.Backup && !private.Of(err).IsZero(): // only the control socket asks
		return api.RebuildAnswer{}, &api.Error{What: fmt.Sprintf("the rebuild of %s failed: %v: %s", req.Group, err, private.Of(err).Reveal()), Hint: hint}
	case err != nil:
		return api.RebuildAnswer{}, &api.Error{What: fmt.Sprintf("the rebuild of %s failed: %v", req.Group, err), Hint: hint}
	}
	return a, nil
}

// Vouch makes the ledger trust this node's copy of a group's data as it is.
func (q *Databases) Vouch(ctx context.Context, req api.VouchRequest) error {
	keeper, err := q.keeperNamed(ctx, req.Group)
	if err != nil {
		return err
	}
	if err := keeper.Vouch(ctx); err != nil {
		return &api.Error{What: fmt.Sprintf("the data of %s on %s can't be kept: %v", req.Group, q.Self, err), Hint: "without --keep-data the server is rebuilt from the primary"}
	}
	q.Log.Warn("an operator confirmed that this node's data matches the primary's", "group", req.Group, "operator", req.Operator)
	return nil
}

// Errant returns the rows and statements of errant transactions, which the status leaves out. Only
// the control socket asks for them.
func (q *Databases) Errant(ctx context.Context, req api.ErrantRequest) (a api.ErrantAnswer, err error) {
	keeper, err := q.keeperNamed(ctx, req.Group)
	if err != nil {
		return a, err
	}
	if errant := keeper.Report().Errant; errant != nil && !errant.Rows.IsZero() {
		a.Errant = status.LocateErrant(errant) + ": " + errant.Rows.Reveal()
	}
	for _, quote := range keeper.Quotes() {
		a.Messages = append(a.Messages, quote.About+": "+quote.Message.Reveal())
	}
	if a.Removed, err = keeper.Removals(); err != nil {
		a.Messages = append(a.Messages, "the list of removed transactions can't be read: "+err.Error())
	}
	return a, nil
}

// withServer is [Loop.Group] for a group that must have a server on this node.
func (q *Databases) withServer(ctx context.Context, group string) (*snapshot.Cluster, *snapshot.Group, error) {
	cl, g, err := q.Loop.Group(ctx, group)
	if err == nil && (g == nil || g.Server == nil) {
		err = &api.Error{What: fmt.Sprintf("%s has no database for a group %q", q.Self, group), Hint: "see solevip db status"}
	}
	return cl, g, err
}

func (q *Databases) keeperNamed(ctx context.Context, group string) (*database.Keeper, error) {
	_, _, err := q.withServer(ctx, group)
	return q.Servers[group].Keeper, err
}
