// Package kernelq makes the event loop's calls to the kernel on a goroutine of its own. It keeps
// each group's calls in order, batches those of different groups, and repairs what other programs
// change. It does not decide what may be up: every bind comes with a permit.
package kernelq

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

// Kernel is the part of daemon.Kernel that a queue calls.
type Kernel interface {
	Bind(permits ...claim.Permit) error
	Unbind(groups ...string) error
	Reconcile() (repaired []string, err error)
	Changed(ctx context.Context) <-chan struct{}
	Announce(ctx context.Context, groups ...string) error
	WatchesAll() bool
}

// Queue runs jobs in as few kernel calls as each group's order allows. Adding a job never blocks. A
// job's done function runs on the goroutine of [Queue.Run].
type Queue struct {
	kernel Kernel
	log    *slog.Logger
	survey func()
	wake   chan struct{}
	ended  chan struct{} // closed when Run returns

	mu    sync.Mutex
	queue []job
}

// job is one thing to do to one group.
type job struct {
	kind   jobKind
	group  string
	permit claim.Permit
	repeat int
	done   func(error)
}

type jobKind int

const (
	bindJob   jobKind = iota
	extendJob         // waits for Flush
	unbindJob
	announceJob
	reconcileJob
	surveyJob
)

// Only firstBatch groups come up in the first call, so that they don't wait for hundreds of others.
// Later batches grow to maxBatch, because each call reads back everything that is up.
const firstBatch, maxBatch = 64, 4096

// New returns an empty queue. While [Queue.Watch] runs, the queue calls survey periodically and
// after each repair, between two jobs. Without Watch, survey may be nil.
func New(k Kernel, log *slog.Logger, survey func()) *Queue {
	return &Queue{kernel: k, log: log, survey: survey, wake: make(chan struct{}, 1), ended: make(chan struct{})}
}

func (q *Queue) add(j job) {
	q.mu.Lock()
	q.queue = append(q.queue, j)
	q.mu.Unlock()
	if j.kind != extendJob {
		q.Flush()
	}
}

// Flush starts the jobs that wait.
func (q *Queue) Flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) == 0 {
		return
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Bind brings a group's addresses up.
func (q *Queue) Bind(p claim.Permit, done func(error)) {
	q.add(job{kind: bindJob, group: p.Group(), permit: p, done: done})
}

// Extend renews the permit of a group that is up. It does not wake the queue, so that all
// extensions before the next [Queue.Flush] share one call.
func (q *Queue) Extend(p claim.Permit, done func(error)) {
	q.add(job{kind: extendJob, group: p.Group(), permit: p, done: done})
}

// Unbind takes a group's addresses down.
func (q *Queue) Unbind(group string, done func(error)) {
	q.add(job{kind: unbindJob, group: group, done: done})
}

// Announce announces a group's addresses to the neighbours, repeat times.
func (q *Queue) Announce(group string, repeat int) {
	q.add(job{kind: announceJob, group: group, repeat: repeat, done: func(error) {}})
}

func (q *Queue) reconcile() {
	q.add(job{kind: reconcileJob, done: func(error) {}})
}

// Wait returns when [Queue.Run] has returned. The queue brings nothing up after that.
func (q *Queue) Wait() { <-q.ended }

// Run works until ctx ends, and drops the jobs that have not begun by then. The daemon then takes
// down whatever is still up, and nothing may come up after that.
func (q *Queue) Run(ctx context.Context) {
	defer close(q.ended)
	for {
		select {
		case <-q.wake:
		case <-ctx.Done():
			return
		}
		jobs := q.take()
		for limit := firstBatch; len(jobs) > 0 && ctx.Err() == nil; {
			most := len(jobs)
			if jobs[0].kind == bindJob {
				most, limit = limit, min(4*limit, maxBatch)
			}
			var batch []job
			batch, jobs = nextBatch(jobs, most)
			q.do(ctx, batch)
			if len(jobs) > 0 { // new jobs may join the next batch
				jobs = append(jobs, q.take()...)
			}
		}
	}
}

// take empties the queue.
func (q *Queue) take() []job {
	q.mu.Lock()
	defer q.mu.Unlock()
	jobs := q.queue
	q.queue = make([]job, 0, len(jobs))
	return jobs
}

// nextBatch takes the first job and others of its kind. No job overtakes one of its own group.
func nextBatch(jobs []job, most int) (batch, rest []job) {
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

// do runs jobs of one kind in one call, and gives each job its own part of the result.
func (q *Queue) do(ctx context.Context, jobs []job) {
	groups, permits := make([]string, 0, len(jobs)), make([]claim.Permit, 0, len(jobs))
	repeat := 1
	for _, j := range jobs {
		groups, permits, repeat = append(groups, j.group), append(permits, j.permit), max(repeat, j.repeat)
	}
	var err error
	switch jobs[0].kind {
	case bindJob, extendJob:
		err = q.kernel.Bind(permits...)
	case unbindJob:
		err = q.kernel.Unbind(groups...)
	case announceJob:
		q.announce(ctx, groups, repeat)
	case reconcileJob:
		repaired, err := q.kernel.Reconcile()
		for _, m := range repaired {
			q.log.Warn("repaired VIPs, routes or firewall rules that did not match the lease", "mended", m)
		}
		if err != nil {
			q.log.Error("could not check or repair the VIPs, routes and firewall rules", "error", err)
		}
		q.survey()
	case surveyJob:
		q.survey()
	}
	errorOf := ErrorsOf(err)
	for _, j := range jobs {
		j.done(errorOf(j.group))
	}
}

// announce repeats an announcement even after an error. A group that was lost meanwhile must not
// cost the other groups their announcements.
func (q *Queue) announce(ctx context.Context, groups []string, repeat int) {
	var first error
	for range repeat {
		if err := q.kernel.Announce(ctx, groups...); first == nil {
			first = err
		}
	}
	if first != nil {
		q.log.Warn("could not announce the VIP (gratuitous ARP or neighbour advertisement)", "error", first)
	}
}

// ErrorsOf splits the error of a batch by group. An error that names no group applies to all.
func ErrorsOf(err error) func(group string) error {
	var parts map[string]error
	if about, is := err.(interface{ ByGroup() map[string]error }); is {
		parts = about.ByGroup()
	}
	return func(group string) error {
		if len(parts) == 0 {
			return err
		}
		return parts[group]
	}
}

// The kernel is compared with the permits every reconcileInterval, even if it reported no change.
// With manyGroups and a kernel that reports all changes, only one in sparseTicks comparisons is
// made.
const reconcileInterval, manyGroups, sparseTicks = 2 * time.Second, 64, 5

// Watch queues a repair whenever the kernel may have changed, until ctx ends. groups is the number
// of configured groups.
func (q *Queue) Watch(ctx context.Context, groups int) {
	changed := q.kernel.Changed(ctx)
	sparse := groups >= manyGroups && q.kernel.WatchesAll()
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	for ticks := 0; ; {
		select {
		case _, ok := <-changed:
			if !ok {
				changed = nil
			}
		case <-tick.C:
			if ticks++; sparse && changed != nil && ticks%sparseTicks > 0 {
				q.add(job{kind: surveyJob, done: func(error) {}})
				continue
			}
		case <-ctx.Done():
			return
		}
		q.reconcile()
	}
}
