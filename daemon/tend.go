package daemon

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
)

// tended is the ledger, if it is one to be looked after.
func tended(l Arbiter) (Tended, error) {
	if t, ok := l.(Tended); ok {
		return t, nil
	}
	return nil, &api.Error{What: "this cluster's ledger is not on etcd", Hint: "ledger gc and ledger confirm are for backend: etcd"}
}

// LedgerGC removes from the ledger what is left of nodes and groups that the file doesn't name.
func (q *requests) LedgerGC(ctx context.Context) (api.LedgerGCAnswer, error) {
	t, err := tended(q.o.Ledger)
	if err != nil {
		return api.LedgerGCAnswer{}, err
	}
	var nodes []string
	for _, n := range q.o.Nodes {
		nodes = append(nodes, n.Name)
	}
	removed, kept, err := t.Clean(ctx, nodes, q.o.groupNames())
	if err != nil {
		return api.LedgerGCAnswer{}, &api.Error{What: fmt.Sprint(err), Hint: "see solevip status, and try again"}
	}
	q.log.Warn("the ledger was cleaned", "removed", removed, "kept", kept)
	return api.LedgerGCAnswer{Removed: removed, Kept: kept}, nil
}

// groupNames are those of the file.
func (o *Options) groupNames() []string {
	var out []string
	for _, g := range o.Groups {
		out = append(out, g.Name)
	}
	return out
}

func (o *Options) nodeNames() (out []string) {
	for _, n := range o.Nodes {
		out = append(out, n.Name)
	}
	return out
}

// LedgerConfirm takes an operator's word that a ledger which went back may be acted on.
func (q *requests) LedgerConfirm(ctx context.Context, r api.LedgerConfirmRequest) error {
	t, err := tended(q.o.Ledger)
	if err != nil {
		return err
	}
	if c, can := t.(GroupConfirmer); can {
		err = c.ConfirmGroups(ctx, r.Operator, r.Reason, q.o.groupNames())
	} else {
		err = t.Confirm(ctx, r.Operator, r.Reason)
	}
	if err != nil {
		return &api.Error{What: fmt.Sprint(err), Hint: "see solevip status"}
	}
	return nil
}
