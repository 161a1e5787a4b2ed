package tenant

import (
	"context"
	"slices"
	"sync"
	"time"
)

// broadcaster schedules the frames of all watch streams. Each stream gets a keepalive regularly,
// and when the leader changes. Between keepalives, only the leader pushes records, and a follower
// that relays for the node.
type broadcaster struct {
	backend  Backend
	load     *loadMonitor
	start    func(func())
	interval time.Duration // between two checks for due keepalives
	closed   <-chan struct{}
	senders  *workerPool[*session]

	mu       sync.Mutex
	sessions map[string][]*session // by tenant
	ticking  bool                  // the ticker runs only while there are sessions
}

// watch is the state of a session's watch stream. The broadcaster's lock guards it.
type watch struct {
	stream      uint64 // the id of the newest watch request
	open        bool
	keepaliveAt time.Time // when the next one is due
	pushRecords bool      // records are pushed between keepalives
	due         update
	sending     bool // a job is queued or running; a node that does not read blocks only that one
}

// update is the kind of frame that a stream is due. Each kind includes those before it.
type update int

const (
	noUpdate update = iota
	recordUpdate
	keepaliveUpdate
)

func newBroadcaster(ctx context.Context, backend Backend, load *loadMonitor, o Options) *broadcaster {
	b := &broadcaster{
		backend: backend, load: load, start: o.Start, interval: o.Pace / 3, closed: ctx.Done(),
		sessions: map[string][]*session{},
	}
	b.senders = newWorkerPool(b.send, o.Start, load.poolPause)
	return b
}

// add opens a session's watch stream, or replaces it.
func (b *broadcaster) add(s *session, stream uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !s.watch.open {
		b.sessions[s.caller.Tenant] = append(b.sessions[s.caller.Tenant], s)
		b.load.nodes.Add(1)
	}
	if !b.ticking {
		b.ticking = true
		_, leadership := b.backend.Leader() // read before the keepalive, so that no change is missed
		b.start(func() { b.tick(leadership.Done()) })
	}
	s.watch.stream, s.watch.open = stream, true
	b.schedule(s, keepaliveUpdate)
}

// remove ends a session's watch stream, if it has one.
func (b *broadcaster) remove(s *session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !s.watch.open {
		return
	}
	s.watch.open, s.watch.due = false, noUpdate
	b.load.nodes.Add(-1)
	b.sessions[s.caller.Tenant] = slices.DeleteFunc(b.sessions[s.caller.Tenant], func(other *session) bool { return other == s })
	if len(b.sessions[s.caller.Tenant]) == 0 {
		delete(b.sessions, s.caller.Tenant)
	}
}

// changed schedules a tenant's new record for its nodes.
func (b *broadcaster) changed(tenant string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sessions[tenant] {
		if s.watch.pushRecords {
			b.schedule(s, recordUpdate)
		}
	}
}

// pushRecordsTo pushes records to a node that this follower relays for, until its next keepalive.
func (b *broadcaster) pushRecordsTo(s *session) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.watch.open && !s.watch.pushRecords {
		s.watch.pushRecords = true
		b.schedule(s, recordUpdate)
	}
}

// schedule queues an update for the senders. The caller holds the lock.
func (b *broadcaster) schedule(s *session, due update) {
	w := &s.watch
	if w.due = max(w.due, due); !w.sending {
		w.sending = true
		b.senders.add(s)
	}
}

// tick schedules keepalives for as long as there are sessions.
func (b *broadcaster) tick(leaderChanged <-chan struct{}) {
	ticker := time.NewTicker(b.interval)
	defer ticker.Stop()
	for all := false; b.scheduleKeepalives(time.Now(), all); {
		select {
		case <-ticker.C:
			all = false
		case <-leaderChanged:
			_, leadership := b.backend.Leader()
			all, leaderChanged = true, leadership.Done()
		case <-b.closed:
			return
		}
	}
}

// scheduleKeepalives schedules the keepalives that are due, or all of them. It reports whether
// there are sessions.
func (b *broadcaster) scheduleKeepalives(now time.Time, all bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, sessions := range b.sessions {
		for _, s := range sessions {
			if all || !now.Before(s.watch.keepaliveAt) {
				b.schedule(s, keepaliveUpdate)
			}
		}
	}
	b.ticking = len(b.sessions) > 0
	return b.ticking
}

// send sends a session's update. An update that becomes due meanwhile waits behind the other
// sessions.
func (b *broadcaster) send(s *session) {
	w := &s.watch
	b.mu.Lock()
	due, stream := w.due, w.stream
	w.due = noUpdate
	if due == keepaliveUpdate { // the keepalive may miss a change from now on
		w.pushRecords, w.keepaliveAt = true, time.Now().Add(maxKeepaliveInterval)
	}
	b.mu.Unlock()

	var leads bool
	var next time.Duration
	switch due {
	case keepaliveUpdate:
		leads, next = s.sendKeepalive(stream)
	case recordUpdate:
		s.sendRecord(stream)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if due == keepaliveUpdate {
		w.pushRecords, w.keepaliveAt = leads, time.Now().Add(next)
	}
	if w.sending = w.due > noUpdate; w.sending {
		b.senders.add(s)
	}
}
