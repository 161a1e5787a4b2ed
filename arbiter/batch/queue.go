// Package batch gathers commands that arrive at about the same time into one write.
//
// A [Batcher] is for callers that wait for their results. It owns the order of the commands, the
// cut between batches, and what happens to a command whose caller gives up. A [Queue] is the part
// below it, for a user that selects its own batches and has no waiting callers. Both run a
// goroutine only while there is work.
//
// The package does not know what a command is, never retries a write, and has no priorities.
// Commands that must not wait behind others need a Batcher of their own.
package batch

import "sync"

// Queue passes items from any number of goroutines to one worker, which it starts on demand.
type Queue[T any] struct {
	start  func(func())
	worker func()

	mu      sync.Mutex
	running bool // true from the start of a worker until Take returns nothing to it
	added   []T
}

// NewQueue returns an empty queue. Start must run its argument in a new goroutine. The worker must
// call [Queue.Take] until that returns nothing.
func NewQueue[T any](start func(func()), worker func()) *Queue[T] {
	return &Queue[T]{start: start, worker: worker}
}

// Add appends an item, and starts the worker unless it is running. Add never waits for the worker.
// The queue reuses its buffer, so Add allocates nothing under a steady load.
func (q *Queue[T]) Add(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.added = append(q.added, item)
	if !q.running {
		q.running = true
		q.start(q.worker)
	}
}

// Take appends the new items, oldest first, to those that the worker has left over. If the result
// is empty, the worker must return at once, because the next Add starts another one.
func (q *Queue[T]) Take(leftover []T) []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := append(leftover, q.added...)
	clear(q.added)
	q.added, q.running = q.added[:0], len(items) > 0
	return items
}
