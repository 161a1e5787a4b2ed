package runner

import (
	"context"
	"sync"
	"time"
)

// Query describes a read that is too slow for a check.
type Query struct {
	Name  string        // of its job
	Every time.Duration // the least time between two starts
	Limit time.Duration // of one attempt
	Wait  time.Duration // how long the caller waits for an attempt that it has started
}

// Cache keeps the newest result of a [Query]. The zero value is ready.
type Cache[T any] struct {
	mu       sync.Mutex
	value    T
	began    time.Time // of the last attempt
	timedOut bool      // the last attempt did, so no caller waits for the next
}

// Get starts the read in a lane if that is due, and returns the newest result. The read outlasts
// ctx. If it fails, the previous result stays.
func (c *Cache[T]) Get(ctx context.Context, lane *Lane, q Query, read func(context.Context) (T, error)) T {
	if job := c.refresh(lane, q, read); job != nil && q.Wait > 0 {
		ctx, cancel := context.WithTimeout(ctx, q.Wait)
		defer cancel()
		job.Wait(ctx)
	}
	return c.Last()
}

// refresh returns the job that is worth waiting for, or nil.
func (c *Cache[T]) refresh(lane *Lane, q Query, read func(context.Context) (T, error)) *Job {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.began) < q.Every {
		return nil
	}
	job, started := lane.Start(context.Background(), q.Name, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, q.Limit)
		defer cancel()
		value, err := read(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.timedOut = ctx.Err() != nil; err == nil {
			c.value = value
		}
	})
	if started {
		c.began = time.Now()
	}
	if !started || c.timedOut {
		return nil
	}
	return job
}

// Last returns the newest result, and starts nothing.
func (c *Cache[T]) Last() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

// Expire makes the next [Cache.Get] read again.
func (c *Cache[T]) Expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.began = time.Time{}
}
