package database

import (
	"context"
	"encoding/json"
	"errors"
	"runtime"
	"time"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/verification"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/problem"
)

// The background passes of all replicas together cost the primary at most this.
const (
	backgroundShare = 1.0 / 20
	backgroundBytes = 8 << 20 // a second
)

// checkpointEvery is how often the background pass saves its place, and so the most that a restart repeats.
const checkpointEvery = 30 * time.Second

// Verify compares this replica's data with the primary's, for an operator. The result counts like that
// of the daemon's own comparisons.
func (k *Keeper) Verify(
	ctx context.Context, request verify.Request, progress func(verify.Progress),
) (verify.Result, error) {
	if k.o.Remote == nil {
		return verify.Result{}, errors.New("the members compare their data only over TLS: configure cluster.tls")
	}
	if err := k.view().WhyNotVerify(); err != nil {
		return verify.Result{}, err
	}
	began := k.view().GroupState().Data
	a := k.send(control.VerifyRequested{Everything: len(request.Tables) == 0}).(control.Verify)
	ctx, stop := cancelWhen(ctx, control.CheckEvery/2, func() error {
		if is := k.view().GroupState().Data; is.Primary != began.Primary || is.Epoch != began.Epoch {
			return errors.New("the primary has changed")
		}
		return nil
	})
	defer stop()
	// Half of the cores are left to the clients. The members of a group usually have as many.
	o := verify.Options{Tables: request.Tables, Workers: min(max(runtime.GOMAXPROCS(0)/2, 2), 4), Progress: progress}
	result, err := k.compare(ctx, a.Job, o)
	k.finishVerify(ctx, a.Job, summarize(result, err))
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return result, err
}

// startVerify runs one of the daemon's own comparisons. It is called with the lock.
func (k *Keeper) startVerify(ctx context.Context, a control.Verify) {
	ctx, k.stopVerify = context.WithCancel(ctx)
	release := k.stopVerify
	k.verifying.Go(func() {
		defer release()
		o := verify.Options{
			Select: selectScope(a.Job.Scope), ChangedSince: a.Job.ChangedSince, Brief: true,
			Progress: func(p verify.Progress) { k.record(control.VerifyAdvanced{Percent: p.Percent()}) },
		}
		finish := func() {}
		if a.Job.Background {
			finish = k.paceInBackground(a, &o)
		}
		result, err := k.compare(ctx, a.Job, o)
		finish()
		if err != nil && ctx.Err() == nil {
			k.o.Log.Debug("the comparison of the data did not finish", "error", err)
		}
		k.finishVerify(ctx, a.Job, summarize(result, err))
	})
}

// paceInBackground makes a comparison slow and resumable. Its result saves the last place.
func (k *Keeper) paceInBackground(a control.Verify, o *verify.Options) (finish func()) {
	_ = json.Unmarshal([]byte(a.Job.Cursor), &o.Resume) // without a cursor, the pass begins anew
	e, savedAt := control.PassAdvanced{Job: a.Job, Cursor: a.Job.Cursor}, time.Now()
	save := func() {
		k.record(e)
		e.Worked, savedAt = 0, time.Now()
	}
	o.Pace = verify.Pace{
		Share: backgroundShare / float64(a.Replicas), BytesPerSecond: backgroundBytes / int64(a.Replicas),
		Worked: func(took time.Duration) { e.Worked += took },
	}
	o.Checkpoint = func(at verify.Cursor) {
		text, _ := json.Marshal(at) // strings and bytes can't fail
		if e.Cursor = string(text); time.Since(savedAt) >= checkpointEvery {
			save()
		}
	}
	return save
}

// compare reports each difference to the machine as soon as it is proved.
func (k *Keeper) compare(ctx context.Context, job verification.Job, o verify.Options) (verify.Result, error) {
	o.Found = func(d verify.Difference) {
		if !d.Local && k.send(control.DifferenceProved{Job: job, Difference: dated(d)}) == (control.LogFailure{}) {
			k.o.Log.Warn("this replica's data differ from the primary's, so it can't take over",
				"code", problem.DataDiffer, "object", d.Name.String(),
				"next", "to list the differences: "+problem.Solevip("db", "verify", k.o.Group))
		}
	}
	return verify.Compare(ctx, k.o.Remote(job.Primary()), k.o.Server.Source(), o)
}

func (k *Keeper) finishVerify(ctx context.Context, job verification.Job, r verification.Result) {
	r.Stopped = r.Failed != "" && ctx.Err() != nil
	if k.send(control.VerifyEnded{Job: job, Result: r}) == (control.LogRepair{}) {
		k.o.Log.Info("this replica's data are equal to the primary's again")
	}
}

// selectScope translates a scope for package verify.
func selectScope(s verification.Scope) func(primary, replica verify.Object) verify.Depth {
	isAltered := func(o verify.Object, since int64) bool { return since != 0 && o.Times.Defined >= since }
	return func(primary, replica verify.Object) verify.Depth {
		switch {
		case primary.Local || replica.Local:
			return verify.Nothing
		case s.Everything || s.Definitions && (primary.Fragile || replica.Fragile):
			return verify.AllRows
		case isAltered(primary, s.PrimaryAltered) || isAltered(replica, s.ReplicaAltered):
			return verify.FirstRows
		case s.Definitions || primary.Name != replica.Name: // one of them lacks it
			return verify.DefinitionOnly
		}
		return verify.Nothing
	}
}

// summarize leaves out the keys, and what belongs to each machine.
func summarize(result verify.Result, err error) (r verification.Result) {
	if err != nil {
		r.Failed = err.Error()
	}
	for _, d := range result.Differences {
		if !d.Local {
			r.Differences = append(r.Differences, dated(d))
		}
	}
	for _, s := range result.Skipped {
		if r.Partial = r.Partial || s.Why == verify.Unreadable; s.Why == verify.Locked && err == nil {
			r.Locked = s.Name.String()
		}
	}
	return r
}

func dated(d verify.Difference) verification.Difference {
	return verification.Difference{
		Name: d.Name.String(), Undated: d.Name.Kind != verify.KindTable || d.How == verify.Extra,
		Defined: d.Times.Defined, Written: d.Times.Written,
	}
}
