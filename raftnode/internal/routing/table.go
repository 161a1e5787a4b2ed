// Package routing tracks which node leads, and by which route requests reach it. It merges Raft's
// opinion with the peers' answers, and decides when the leader must be searched for.
//
// It sends nothing. A wrong route only costs time, because every answer is a committed entry,
// whichever way it travels.
package routing

import (
	"context"
	"sync"
	"time"
)

// Route names a leader, and the peer that relays requests to it. Via is "" for a direct route.
type Route struct{ Leader, Via string }

// sighting is a route to the leader of a term.
type sighting struct {
	Route
	term uint64
}

// Table holds the current route. The zero value knows no leader. It is safe for concurrent use.
type Table struct {
	mu      sync.Mutex
	byRaft  sighting // Raft knows a leader only while the leader can connect to this node
	byPeers sighting // from the leader's own answer to a search
	current Route

	valid      context.Context // ends when the current route changes
	invalidate context.CancelFunc

	doubt  time.Time            // the search runs until then, because a request got no answer
	wake   chan struct{}        // is closed when a search begins
	silent map[string]time.Time // since when each peer has left a search unanswered
}

// Leader returns the leader's name or "", and a context that ends when the route changes.
func (t *Table) Leader() (string, context.Context) {
	r, valid := t.Route()
	return r.Leader, valid
}

// Route returns the current route, and a context that ends when it changes.
func (t *Table) Route() (Route, context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.valid == nil {
		t.valid, t.invalidate = context.WithCancel(context.Background())
	}
	return t.current, t.valid
}

// AwaitChange waits until ctx ends, or the route that came with valid changes.
func AwaitChange(ctx, valid context.Context) {
	select {
	case <-valid.Done():
	case <-ctx.Done():
	}
}

// AwaitLeader waits until the named node leads or ctx ends, and reports whether it had to wait.
func (t *Table) AwaitLeader(ctx context.Context, name string) (waited bool) {
	for leader, valid := t.Leader(); leader != name && ctx.Err() == nil; leader, valid = t.Leader() {
		AwaitChange(ctx, valid)
		waited = true
	}
	return waited
}

// update calls do under the lock, and then chooses the route again.
func (t *Table) update(do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	do()
	next, found := t.byRaft.Route, t.byPeers
	if found.Leader != "" && (next.Leader == "" || found.term > t.byRaft.term || found.Leader == next.Leader && found.Via != "") {
		next = found.Route
	} else {
		t.byPeers = sighting{}
	}
	if next != t.current && t.valid != nil {
		t.invalidate()
		t.valid = nil
	}
	t.current = next
	if t.wake != nil && t.searching() {
		close(t.wake)
		t.wake = nil
	}
}

// FromRaft records the leader that Raft knows, or "" for none.
func (t *Table) FromRaft(name string, term uint64) {
	t.update(func() { t.byRaft = sighting{Route{Leader: name}, term} })
}

// Found records that a leader answered by a route. Within a term, only a direct route replaces the
// first one.
func (t *Table) Found(r Route, term uint64) {
	t.update(func() {
		if term > t.byPeers.term || term == t.byPeers.term && r.Via == "" {
			t.byPeers = sighting{r, term}
		}
	})
}

// Forget drops a route that failed, unless it came from Raft.
func (t *Table) Forget(r Route) {
	t.update(func() {
		if t.byPeers.Route == r {
			t.byPeers = sighting{}
		}
	})
}

// SearchFor keeps the search running for d, even if a leader is known. A d of 0 cancels that.
func (t *Table) SearchFor(d time.Duration) {
	t.update(func() { t.doubt = time.Now().Add(d) })
}

// searching is [Table.Searching] for a caller that holds the lock.
func (t *Table) searching() bool { return t.current.Leader == "" || time.Now().Before(t.doubt) }

// Searching reports whether the leader must be searched for. [Table.Silence] is up to date only
// during a search.
func (t *Table) Searching() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.searching()
}

// AwaitSearch waits until the leader must be searched for. It returns false if ctx has ended.
func (t *Table) AwaitSearch(ctx context.Context) bool {
	t.mu.Lock()
	if t.searching() {
		t.mu.Unlock()
		return ctx.Err() == nil
	}
	if t.wake == nil {
		t.wake = make(chan struct{})
	}
	wake := t.wake
	t.mu.Unlock()
	select {
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Asking records that a peer is being asked. Its silence counts from the first unanswered request.
func (t *Table) Asking(peer string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.silent == nil {
		t.silent = map[string]time.Time{}
	}
	if _, owes := t.silent[peer]; !owes {
		t.silent[peer] = time.Now()
	}
}

// Answered ends a peer's silence.
func (t *Table) Answered(peer string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.silent, peer)
}

// Silence returns how long a peer has left a search unanswered.
func (t *Table) Silence(peer string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if since, owes := t.silent[peer]; owes {
		return time.Since(since)
	}
	return 0
}
