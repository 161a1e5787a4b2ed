package contract

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// rowLedger numbers the rows, and remembers which of them clients saw committed.
type rowLedger struct {
	mu           sync.Mutex
	issued       int
	acknowledged []int
}

// next returns a number that is unlikely to occur in a message by chance. The gaps are for a subject
// that numbers its own writes in the same sequence.
func (l *rowLedger) next() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.issued++
	return 424_242 + 100*l.issued
}

func (l *rowLedger) acknowledge(row int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, row)
}

func (l *rowLedger) all() []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

// giveUp forgets a row, as db accept-loss does.
func (l *rowLedger) giveUp(row int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = without(l.acknowledged, []int{row})
}

// without returns the rows that a sorted list lacks.
func without(rows, sorted []int) []int {
	return slices.DeleteFunc(slices.Clone(rows), func(row int) bool {
		_, found := slices.BinarySearch(sorted, row)
		return found
	})
}

// insert commits a row in a session of its own.
func (c *cluster) insert(ctx context.Context, m *member, row int) error {
	s, err := m.Connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if err = s.Insert(ctx, row); err == nil {
		c.ledger.acknowledge(row)
	}
	return err
}

// write requires that a new row is acknowledged, and returns it.
func (c *cluster) write(m *member) int {
	row := c.ledger.next()
	c.must(m, "a client's write", c.insert(c.ctx(), m, row))
	return row
}

func (c *cluster) beginWrite(m *member, row int) *call {
	return c.begin(func(ctx context.Context) error { return c.insert(ctx, m, row) })
}

// waitingWrites begins commits on the primary, and requires that they wait for a replica.
func (c *cluster) waitingWrites(count int) (rows []int, commits []*call) {
	for i := range count {
		rows = append(rows, c.ledger.next())
		commits = append(commits, c.beginWrite(c.primary, rows[i]))
		c.awaitState(c.primary, "reports the waiting commits", func(s dbstate.State) bool {
			return s.Waiting > i || commits[i].ended()
		})
	}
	c.keepsWaiting("a commit that no standby can acknowledge", commits...)
	return rows, commits
}

func (c *cluster) succeed(commits []*call) {
	for _, commit := range commits {
		c.must(c.primary, "a commit that waited", c.result(commit, "a waiting commit"))
	}
}

func (c *cluster) fail(commits []*call) {
	for _, commit := range commits {
		c.require(c.result(commit, "a waiting commit") != nil, "a commit that the standby lacks was acknowledged")
	}
}

// transaction returns a session that has inserted a row, and not committed it.
func (c *cluster) transaction(m *member, row int) Session {
	s := c.session(m)
	c.must(m, "BEGIN", s.Exec(c.ctx(), "BEGIN"))
	c.must(m, "a write in a transaction", s.Insert(c.ctx(), row))
	return s
}

func (c *cluster) session(m *member) Session {
	s, err := m.Connect(c.ctx())
	c.must(m, "a client's login", err)
	c.begin(func(ctx context.Context) error { <-ctx.Done(); s.Close(); return nil })
	return s
}

// load is clients that write one row after the other, and connect again after an error.
type load struct {
	c       *cluster
	clients []*call
	written atomic.Int64
	stopped atomic.Bool
}

func (c *cluster) load(m *member) *load {
	l := &load{c: c}
	for range 4 {
		l.clients = append(l.clients, c.begin(func(ctx context.Context) error {
			for ; !l.stopped.Load() && ctx.Err() == nil; time.Sleep(pause) {
				if s, err := m.Connect(ctx); err == nil {
					l.writeUntilError(ctx, s)
					s.Close()
				}
			}
			return nil
		}))
	}
	l.more(10)
	return l
}

func (l *load) writeUntilError(ctx context.Context, s Session) {
	for ; !l.stopped.Load(); time.Sleep(2 * time.Millisecond) { // other tests need the processor, too
		row := l.c.ledger.next()
		if s.Insert(ctx, row) != nil {
			return
		}
		l.c.ledger.acknowledge(row)
		l.written.Add(1)
	}
}

// more waits until so many more rows are acknowledged.
func (l *load) more(count int64) {
	goal := l.written.Load() + count
	l.c.await("writes are acknowledged", func() (bool, any) { return l.written.Load() >= goal, l.written.Load() })
}

// stop lets the running writes end.
func (l *load) stop() {
	l.stopped.Store(true)
	for _, client := range l.clients {
		_ = l.c.result(client, "a client's write")
	}
}

func (c *cluster) rows(m *member) []int {
	rows, err := m.Rows(c.ctx())
	c.must(m, "a client's query", err)
	slices.Sort(rows)
	return rows
}

func (c *cluster) hasRow(m *member, row int) bool { return slices.Contains(c.rows(m), row) }

func (c *cluster) awaitRow(m *member, row int) {
	c.await(m.name+" has a new row", func() (bool, any) { return c.hasRow(m, row), "that it is missing" })
}

func (c *cluster) hasAcknowledged(m *member, when string) {
	all := c.ledger.all()
	lost := without(all, c.rows(m))
	c.require(len(lost) == 0, "%s %s lacks %d of %d acknowledged rows: %v",
		when, m, len(lost), len(all), lost[:min(len(lost), 10)])
}

// catchesUp requires that a replica gets exactly the rows of the primary, which must be idle.
func (c *cluster) catchesUp(m *member) {
	c.awaitRow(m, c.write(c.primary))
	got, want := c.rows(m), c.rows(c.primary)
	c.require(slices.Equal(got, want), "%s has caught up, but lacks the rows %v, and has %v beyond the primary's",
		m, without(want, got), without(got, want))
}

func (c *cluster) refusesWrites(m *member, when string) {
	commit := c.beginWrite(m, c.ledger.next())
	c.require(c.result(commit, "a write "+when) != nil, "%s %s accepts a write", when, m)
}

func (c *cluster) isReadOnly(m *member, when string) {
	c.require(!c.inspect(m).Writable, "%s %s is reported as writable", when, m)
	c.refusesWrites(m, when)
}

// censusExemptsReplicas relies on the suite's own clients, which use no TCP.
func censusExemptsReplicas(c *cluster) {
	c.catchesUp(c.standby)
	for _, withCounters := range []bool{false, true} {
		census, err := c.primary.Census(c.ctx(), withCounters)
		c.must(c.primary, "Census", err)
		c.require(len(census.Sessions) > 0, "the census of %s lacks the replica", c.primary)
		for _, s := range census.Sessions {
			c.require(s.Exempt && s.Port != 0, "the census of %s takes a replica for a client: %+v", c.primary, s)
		}
	}
}
