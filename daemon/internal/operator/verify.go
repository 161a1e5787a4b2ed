package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/problem"
)

// progressInterval is how often [Databases.Verify] reports its progress.
const progressInterval = 250 * time.Millisecond

// Verify has each replica's own daemon compare it with the primary, all at the same time. A replica
// that can't be compared is a part of the answer, and no error.
func (q *Databases) Verify(
	ctx context.Context, req api.VerifyRequest, progress func([]api.VerifyProgress),
) (none api.VerifyAnswer, _ error) {
	cl, g, err := q.Loop.Group(ctx, req.Group)
	if err != nil {
		return none, err
	}
	primary, replicas, err := planVerify(cl, g, req.Group, q.Servers[req.Group])
	if err != nil {
		return none, err
	}
	ctx, release := endWithDaemon(ctx, q)
	defer release()
	a := api.VerifyAnswer{Group: req.Group, Primary: primary, Tables: req.Tables}
	a.Replicas = compareAll(replicas, progress, func(node string, report func(verify.Progress)) (verify.Result, error) {
		request := verify.Request{Tables: req.Tables}
		if node == q.Self {
			return q.VerifyReplica(ctx, req.Group, request, report)
		}
		return q.Servers[req.Group].VerifyOn(ctx, node, request, report)
	})
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	a.Result = worstResult(a.Replicas)
	return a, nil
}

// VerifyReplica compares this node's replica with the primary.
func (q *Databases) VerifyReplica(
	ctx context.Context, group string, r verify.Request, progress func(verify.Progress),
) (verify.Result, error) {
	keeper, err := q.keeperNamed(ctx, group)
	if err != nil {
		return verify.Result{}, err
	}
	ctx, release := endWithDaemon(ctx, q)
	defer release()
	return keeper.Verify(ctx, r, progress)
}

// endWithDaemon returns a context that also ends with the daemon. A reload would otherwise wait for the
// request, and that time comes out of the lease.
func endWithDaemon(ctx context.Context, q *Databases) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-q.Client.Done():
			cancel(&api.Error{
				What: "solevip on " + q.Self + " was stopped or reloaded during the comparison", Hint: "try again",
			})
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(nil); watcher.Wait() }
}

// planVerify returns the servers to compare. g is nil for an unknown group.
func planVerify(
	cl *snapshot.Cluster, g *snapshot.Group, name string, own Server,
) (primary string, replicas []string, _ error) {
	refuse := func(what, hint string) (string, []string, error) { return "", nil, &api.Error{What: what, Hint: hint} }
	if g == nil {
		return "", nil, noSuchGroup(name)
	}
	data := cl.Record.Groups[g.LedgerName].Data
	replicas = slices.DeleteFunc(slices.Clone(g.Config.Members), func(m string) bool { return m == data.Primary })
	switch {
	case !g.Config.Member:
		return refuse(fmt.Sprintf("%s has no database server for group %s", cl.Self, name),
			"run this command on "+strings.Join(g.Config.Members, " or "))
	case own.Keeper == nil:
		return refuse(fmt.Sprintf("group %s has no database", name), "see solevip db status")
	case own.VerifyOn == nil:
		return refuse("the members compare their data only over TLS, and cluster.tls is not configured",
			"see cluster.tls in docs/configuration.md")
	case data.Primary == "":
		return refuse(name+" has no primary to compare with", "see "+problem.Solevip("db", "status", name))
	case data.IsDetached():
		return refuse(fmt.Sprintf("the database of %s is detached, so its primary is unknown", name),
			"see "+problem.Solevip("db", "status", name))
	case len(replicas) == 0:
		return refuse(name+" has no replica to compare", "add a member to the group")
	}
	slices.Sort(replicas)
	return data.Primary, replicas, nil
}

// compareAll runs compare for all replicas at once. It calls progress on the caller's goroutine, so
// a slow reader delays no comparison.
func compareAll(
	replicas []string, progress func([]api.VerifyProgress),
	compare func(node string, report func(verify.Progress)) (verify.Result, error),
) []api.Comparison {
	var mu sync.Mutex // guards newest
	newest, results := make([]api.VerifyProgress, len(replicas)), make([]api.Comparison, len(replicas))
	ended := make(chan int)
	for i, node := range replicas {
		newest[i].Node = node
		go func() {
			began := time.Now()
			result, err := compare(node, func(p verify.Progress) {
				mu.Lock()
				defer mu.Unlock()
				newest[i] = progressOf(node, p)
			})
			results[i] = comparisonOf(node, result, err)
			results[i].TookMS = time.Since(began).Milliseconds()
			ended <- i
		}()
	}
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for running := len(replicas); running > 0; {
		select {
		case i := <-ended:
			mu.Lock()
			newest[i].Done = true
			mu.Unlock()
			running--
		case <-tick.C:
			mu.Lock()
			all := slices.Clone(newest)
			mu.Unlock()
			progress(all)
		}
	}
	return results
}

func progressOf(node string, p verify.Progress) api.VerifyProgress {
	return api.VerifyProgress{
		Node: node, Percent: p.Percent(),
		Objects: p.Objects, TotalObjects: p.TotalObjects, Bytes: p.Bytes, TotalBytes: p.TotalBytes,
	}
}

func comparisonOf(node string, r verify.Result, err error) api.Comparison {
	c := api.Comparison{
		Node: node, Result: api.VerifyEqual, Physical: r.Physical, VersionsDiffer: r.SeriesDiffer,
		Objects: r.Objects, Tables: r.Tables, Rows: r.Rows, Differences: []api.Difference{}, Skipped: []api.Skipped{},
	}
	if err != nil {
		c.Result, c.Error = api.VerifyIncomplete, err.Error()
	}
	for _, s := range r.Skipped {
		c.Skipped = append(c.Skipped, api.Skipped{Object: objectOf(s.Name), Why: string(s.Why)})
		// Rows that keep changing are normal under load, and a table without stored rows has none to lose.
		if s.Why != verify.Changing && s.Why != verify.NotStored {
			c.Result = api.VerifyIncomplete
		}
	}
	for _, d := range r.Differences {
		c.Result, c.Differences = api.VerifyDifferent, append(c.Differences, differenceOf(d))
	}
	return c
}

func objectOf(n verify.Name) api.Object {
	return api.Object{Kind: string(n.Kind), Schema: n.Schema, Name: n.Name}
}

func differenceOf(d verify.Difference) api.Difference {
	out := api.Difference{
		Object: objectOf(d.Name), How: string(d.How), Local: d.Local,
		OnPrimary: d.Primary, OnReplica: d.Replica, More: d.More,
	}
	for _, r := range d.Ranges {
		out.Ranges = append(out.Ranges, api.KeyRange{Key: r.Key, First: r.First, Last: r.Last})
	}
	return out
}

func worstResult(replicas []api.Comparison) api.VerifyResult {
	for _, result := range []api.VerifyResult{api.VerifyDifferent, api.VerifyIncomplete} {
		if slices.ContainsFunc(replicas, func(c api.Comparison) bool { return c.Result == result }) {
			return result
		}
	}
	return api.VerifyEqual
}
