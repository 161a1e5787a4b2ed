// Package runner runs the background work of the database layer. The keeper has a [Runner]. Drivers
// use a [Lane] for slow reads, and for work that outlasts a step. The package decides nothing.
package runner

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// Job is one run of a named piece of work.
type Job struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// Wait reports whether the job has ended before ctx. A nil job has.
func (j *Job) Wait(ctx context.Context) bool {
	if j == nil {
		return true
	}
	select {
	case <-j.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// Lane runs jobs side by side, but only one of each name. The zero value is ready.
type Lane struct {
	mu     sync.Mutex
	jobs   map[string]*Job
	closed bool
}

// Start runs work in the background, with a context derived from ctx. If a job of that name is
// running, Start returns that one instead. A closed lane returns nil.
func (l *Lane) Start(ctx context.Context, name string, work func(context.Context)) (job *Job, started bool) {
	return l.StartThen(ctx, name, work, func() {})
}

// StartThen is [Lane.Start] with a last function, which runs when the name is free again.
func (l *Lane) StartThen(ctx context.Context, name string, work func(context.Context), then func()) (job *Job, started bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false
	}
	if running := l.jobs[name]; running != nil {
		return running, false
	}
	if l.jobs == nil {
		l.jobs = map[string]*Job{}
	}
	ctx, cancel := context.WithCancel(ctx)
	job = &Job{cancel: cancel, done: make(chan struct{})}
	l.jobs[name] = job
	go func() {
		defer close(job.done)
		defer then()
		defer l.remove(name)
		defer cancel()
		work(ctx)
	}()
	return job, true
}

func (l *Lane) remove(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.jobs, name)
}

// Running returns the job of a name, or nil.
func (l *Lane) Running(name string) *Job {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.jobs[name]
}

// running is sorted, so that a simulated history replays.
func (l *Lane) running() (jobs []*Job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.jobs)) {
		jobs = append(jobs, l.jobs[name])
	}
	return jobs
}

// Wait reports whether the jobs that run now have ended before ctx.
func (l *Lane) Wait(ctx context.Context) bool {
	return !slices.ContainsFunc(l.running(), func(j *Job) bool { return !j.Wait(ctx) })
}

// Stop cancels the jobs that run now, and waits for them as [Lane.Wait] does.
func (l *Lane) Stop(ctx context.Context) bool {
	l.cancel()
	return l.Wait(ctx)
}

func (l *Lane) cancel() {
	for _, job := range l.running() {
		job.cancel()
	}
}

// Close stops all jobs, and lets no other start.
func (l *Lane) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.Stop(context.Background())
}
