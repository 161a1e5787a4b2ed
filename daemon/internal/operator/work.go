package operator

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
)

// findWork has the members list their jobs, so that one counts which began a moment ago. stepOf
// says what the planned step does to each database.
func findWork(ctx context.Context, q *Moves, stepOf func(group, primary string) proof.Step) ([]api.Work, error) {
	snap, err := q.Loop.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	type question struct {
		group   string
		step    proof.Step
		request uint64
	}
	var asked []question
	for _, g := range snap.Groups {
		data := snap.Cluster.Record.Groups[g.LedgerName].Data
		if !data.Known() || snap.Cluster.CutOff() {
			continue
		}
		if step := stepOf(g.Name, data.Primary); len(fitness.Proof(snap.Cluster, g).ConcernedBy(step)) > 0 {
			request, err := q.Loop.RequestJobs(ctx, g.Name)
			if err != nil {
				return nil, err
			}
			asked = append(asked, question{g.Name, step, request})
		}
	}
	all, end := []api.Work{}, time.Now().Add(proof.JobsTime+proof.Every)
	for _, a := range asked {
		check := func(cl *snapshot.Cluster, g *snapshot.Group) ([]api.Work, bool) {
			jobs, pending, failed := fitness.Proof(cl, g).JobsAtRisk(a.step, q.Self, a.request)
			return describeJobs(a.group, jobs, append(failed, pending...)), len(pending) == 0
		}
		work, err := poll(ctx, q.Loop, a.group, time.Until(end), check)
		if err != nil {
			return nil, err
		}
		all = append(all, work...)
	}
	return all, nil
}

func describeJobs(group string, jobs []proof.MemberJob, unknown []string) (out []api.Work) {
	for _, j := range jobs {
		out = append(out, api.Work{Group: group, Node: j.Node, Kind: string(j.Kind), Tool: j.Tool, Session: j.Session})
	}
	for _, node := range unknown {
		if !slices.ContainsFunc(jobs, func(j proof.MemberJob) bool { return j.Node == node }) {
			out = append(out, api.Work{Group: group, Node: node, Kind: api.WorkUnknown})
		}
	}
	return out
}

// WorkRuns is the error of an unattended step that was put off for running work.
type WorkRuns struct{ Work []api.Work }

// Error names the first work only, because a beat has little room.
func (e WorkRuns) Error() string { return e.Work[0].Text() }

// All names all the work, for the log.
func (e WorkRuns) All() string {
	var texts []string
	for _, w := range e.Work {
		texts = append(texts, w.Text())
	}
	return strings.Join(texts, "; ")
}

// checkWork fails with [WorkRuns] if a step may cut off work.
func checkWork(ctx context.Context, q *Moves, stepOf func(group, primary string) proof.Step) error {
	work, err := findWork(ctx, q, stepOf)
	if err == nil && len(work) > 0 {
		return WorkRuns{work}
	}
	return err
}
