package daemon

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
)

// Entrust records an operator's word that a node has the data that count. A silent writer is proved
// off first: it may write on.
func (d *Daemon) Entrust(ctx context.Context, req api.EntrustRequest) error {
	entrust := func(v *view) (arbiter.Entrust, error) { return v.entrust(req) }
	c, err := decide(ctx, d.withView, entrust)
	if err != nil {
		return err
	}
	silent, err := decide(ctx, d.withView, func(v *view) (string, error) { return v.silentWriter(c.Group), nil })
	if err == nil && silent != "" {
		if _, err = d.FenceOff(ctx, api.FenceOffRequest{Node: silent, Operator: req.Operator, Reason: req.Reason}); err == nil {
			c, err = decide(ctx, d.withView, entrust)
		}
	}
	if err != nil {
		return err
	}
	if err := d.client.agree(ctx, c); err != nil {
		return disagreement(err)
	}
	return nil
}

// silentWriter is the node that writes as far as the ledger knows, and isn't heard any more; or "".
func (v *view) silentWriter(group string) string {
	g := v.record.Groups[group]
	if g.Writes() && v.now >= v.silentAt(g.Holder.Node) {
		return g.Holder.Node
	}
	return ""
}

func (v *view) entrust(req api.EntrustRequest) (arbiter.Entrust, error) {
	g := v.byName[req.Group]
	if g == nil {
		return arbiter.Entrust{}, &api.Error{What: fmt.Sprintf("no group is called %q", req.Group), Hint: "see solevip status"}
	}
	name := g.nameIn(v.record)
	in := v.record.Groups[name]
	_, member := g.o.Priority[req.To]
	switch {
	case g.o.Database == nil && req.To != "" && g.o.Member:
		return arbiter.Entrust{}, &api.Error{What: fmt.Sprintf("group %s has no database in the file", req.Group), Hint: "write database: mariadb in the group, on every node, then: solevip reload"}
	case req.To != "" && !member:
		return arbiter.Entrust{}, &api.Error{What: fmt.Sprintf("%q is not a member of group %s", req.To, req.Group), Hint: "the file lists the members"}
	case req.First && in.Data.Writer != "":
		return arbiter.Entrust{}, &api.Error{
			What: fmt.Sprintf("the ledger knows already who has the data of %s: %s wrote last", req.Group, in.Data.Writer),
			Hint: "see solevip db status; to begin with another node's data: solevip db accept-loss " + req.Group,
		}
	case req.First && v.awaitsCopy(g, req.To):
		return arbiter.Entrust{}, &api.Error{What: fmt.Sprintf("%s has not reported its database server yet", req.To), Hint: "see solevip db status, and try again"}
	}
	return arbiter.Entrust{Node: v.o.Node, Group: name, Epoch: in.Epoch, To: req.To, Operator: req.Operator, Reason: req.Reason}, nil
}

// awaitsCopy reports whether the ledger has yet to hear which copy a node's server has. It would
// take that for a server without ids, and trust every replica.
func (v *view) awaitsCopy(g *group, node string) bool {
	if g.o.Database == nil || node == "" || !v.record.KnowsCopies() {
		return false
	}
	_, proves := g.o.Database.Server.(database.Prover)
	told, _ := v.record.Nodes[node].Server(g.nameIn(v.record))
	return proves && told.Life == "" && told.Copy == ""
}
