package daemon

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/claim"
)

// kernelWorker does what the loop asks of the kernel, for each group in the order in which it was
// asked. What waits is done in as few calls as that allows, so that many groups cost one batch.
type kernelWorker struct {
	kernel Kernel
	log    *slog.Logger
	wake   chan struct{}
	groups int // in the file

	mu    sync.Mutex
	queue []kernelJob

	ended chan struct{} // closed when run is done

	surveyed func(moved []string, unreachable map[string][]api.Problem) // hears how the addresses stand; nil: nobody does
	doubtful bool                                                       // some were unreachable
}

// kernelJob is one thing to do to one group.
type kernelJob struct {
	kind   jobKind
	group  string
	permit claim.Permit
	repeat int
	done   func(error)
}

type jobKind int

const (
	raiseJob  jobKind = iota
	extendJob         // of a permit: done when the loop has asked for all
	unbindJob
	announceJob
	reconcileJob
	surveyJob
)

// raisedFirst is how many groups come up in the first call, so that they need not wait for hundreds
// of others. Later calls take more and more, because each call reads back all that is up.
const raisedFirst, raisedMost = 64, 4096

func newKernelWorker(k Kernel, log *slog.Logger) *kernelWorker {
	return &kernelWorker{kernel: k, log: log, wake: make(chan struct{}, 1), ended: make(chan struct{})}
}

func (w *kernelWorker) add(j kernelJob) {
	w.mu.Lock()
	w.queue = append(w.queue, j)
	w.mu.Unlock()
	if j.kind != extendJob {
		w.begin()
	}
}

// begin has done what waits.
func (w *kernelWorker) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *kernelWorker) raise(p claim.Permit, done func(error)) {
	w.add(kernelJob{kind: raiseJob, group: p.Group(), permit: p, done: done})
}

func (w *kernelWorker) extend(p claim.Permit, done func(error)) {
	w.add(kernelJob{kind: extendJob, group: p.Group(), permit: p, done: done})
}

func (w *kernelWorker) unbind(group string, done func(error)) {
	w.add(kernelJob{kind: unbindJob, group: group, done: done})
}

func (w *kernelWorker) announce(group string, repeat int) {
	w.add(kernelJob{kind: announceJob, group: group, repeat: repeat, done: func(error) {}})
}

func (w *kernelWorker) reconcile() {
	w.add(kernelJob{kind: reconcileJob, done: func(error) {}})
}

// run works until ctx ends. What was asked for by then and not begun is left: [Daemon.finish] takes
// down what is still up, and nothing may come up after it.
func (w *kernelWorker) run(ctx context.Context) {
	defer close(w.ended)
	for {
		select {
		case <-w.wake:
		case <-ctx.Done():
			return
		}
		jobs := w.take()
		for raise := raisedFirst; len(jobs) > 0 && ctx.Err() == nil; {
			most := len(jobs)
			if jobs[0].kind == raiseJob {
				most, raise = raise, min(4*raise, raisedMost)
			}
			var batch []kernelJob
			batch, jobs = nextBatch(jobs, most)
			w.do(ctx, batch)
			if len(jobs) > 0 { // what came meanwhile joins them
				jobs = append(jobs, w.take()...)
			}
		}
	}
}

// take empties the queue.
func (w *kernelWorker) take() []kernelJob {
	w.mu.Lock()
	defer w.mu.Unlock()
	jobs := w.queue
	w.queue = make([]kernelJob, 0, len(jobs))
	return jobs
}

// nextBatch takes the first job and others of its kind. No job overtakes one of its own group.
func nextBatch(jobs []kernelJob, most int) (batch, rest []kernelJob) {
	kind, waits := jobs[0].kind, map[string]bool{}
	batch = jobs[:0]
	for _, j := range jobs {
		if j.kind == kind && len(batch) < most && !waits[j.group] {
			batch = append(batch, j)
		} else {
			rest, waits[j.group] = append(rest, j), true
		}
	}
	return batch, rest
}

// do does jobs of one kind in one call and tells each group its own part of the result.
func (w *kernelWorker) do(ctx context.Context, jobs []kernelJob) {
	groups, permits := make([]string, 0, len(jobs)), make([]claim.Permit, 0, len(jobs))
	repeat := 1
	for _, j := range jobs {
		groups, permits, repeat = append(groups, j.group), append(permits, j.permit), max(repeat, j.repeat)
	}
	var err error
	switch jobs[0].kind {
	case raiseJob, extendJob:
		err = w.kernel.Bind(permits...)
	case unbindJob:
		err = w.kernel.Unbind(groups...)
	case announceJob:
		w.tell(ctx, groups, repeat)
	case reconcileJob:
		mended, err := w.kernel.Reconcile()
		for _, m := range mended {
			w.log.Warn("repaired kernel state that did not match the permit", "mended", m)
		}
		if err != nil {
			w.log.Error("reconcile failed", "error", err)
		}
		w.survey()
	case surveyJob:
		w.survey()
	}
	errorOf := errorsOf(err)
	for _, j := range jobs {
		j.done(errorOf(j.group))
	}
}

// tell announces groups, several times. One that fails, as it was lost meanwhile, is no reason to leave the others out.
func (w *kernelWorker) tell(ctx context.Context, groups []string, repeat int) {
	var first error
	for range repeat {
		if err := w.kernel.Announce(ctx, groups...); first == nil {
			first = err
		}
	}
	if first != nil {
		w.log.Warn("announcement failed", "error", first)
	}
}

// errorsOf returns the part of a batch's error that concerns each group: all of it, unless the error
// says which groups it is about.
func errorsOf(err error) func(group string) error {
	parts := map[string]error{}
	switch about := err.(type) {
	case interface{ ByGroup() map[string]error }:
		parts = about.ByGroup()
	case interface{ FailedGroups() []string }:
		for _, group := range about.FailedGroups() {
			parts[group] = err
		}
	}
	return func(group string) error {
		if len(parts) == 0 {
			return err
		}
		return parts[group]
	}
}

// The kernel is compared every reconcilePause even when nothing said that it changed. With manyGroups, and
// where it reports all changes, it is compared every rarely-th time.
const reconcilePause, manyGroups, rarely = 2 * time.Second, 64, 5

// watch compares the kernel with what is permitted whenever it may have changed.
func (w *kernelWorker) watch(ctx context.Context) {
	changed := w.kernel.Changed(ctx)
	k, says := w.kernel.(interface{ WatchesAll() bool })
	seldom := w.groups >= manyGroups && says && k.WatchesAll()
	tick := time.NewTicker(reconcilePause)
	defer tick.Stop()
	for ticks := 0; ; {
		select {
		case _, ok := <-changed:
			if !ok {
				changed = nil
			}
		case <-tick.C:
			if ticks++; seldom && changed != nil && ticks%rarely > 0 {
				w.add(kernelJob{kind: surveyJob, done: func(error) {}})
				continue
			}
		case <-ctx.Done():
			return
		}
		w.reconcile()
	}
}
