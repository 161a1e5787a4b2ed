package raftnode

import (
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

// turnstile stands in for the priorities that Go doesn't have. Where processor time is short, Raft would
// queue behind thousands of guests, and lose its leader. So guests queue here, and one at a time goes
// through the scheduler's queue.
type turnstile struct{ mu sync.Mutex }

func (t *turnstile) pass() {
	t.mu.Lock()
	defer t.mu.Unlock()
	runtime.Gosched()
}

// guestReader reads a guest's requests. Under overload it passes a turnstile when one begins to arrive.
// That must be before it allocates: during a collection of garbage, each goroutine that does has to help first.
type guestReader struct {
	conn  io.Reader
	crowd *crowd
	begun bool // the request
}

func (r *guestReader) request(req *wire.Request) error {
	r.begun = false
	return wire.Read(r, req, wire.MaxRequest)
}

func (r *guestReader) Read(b []byte) (int, error) {
	n, err := r.conn.Read(b)
	if !r.begun && r.crowd.strain(time.Now()) == wire.Overloaded {
		r.crowd.in.pass()
	}
	r.begun = true
	return n, err
}
