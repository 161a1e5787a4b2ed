package disk

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// oneWriter is a log that needs a millisecond to drop each megabyte, and appends nothing meanwhile.
type oneWriter struct {
	*raft.InmemStore
	writing   chan struct{}
	drops     int
	afterHole uint64
}

func (s *oneWriter) StoreLogs(entries []*raft.Log) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	return s.InmemStore.StoreLogs(entries)
}

func (s *oneWriter) DeleteRange(from, to uint64) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	var first raft.Log
	_ = s.GetLog(from, &first) // none in a hole
	s.drops++
	time.Sleep(time.Duration(int(to-from+1)*len(first.Data)) * time.Millisecond >> 20)
	return s.InmemStore.DeleteRange(from, to)
}

// FirstIndex knows of holes, as the real store does.
func (s *oneWriter) FirstIndex() (uint64, error) {
	first, err := s.InmemStore.FirstIndex()
	if first > 10_000 {
		first = max(first, s.afterHole)
	}
	return first, err
}

// logOf has 10,000 entries of a size.
func logOf(ctx context.Context, t *testing.T, size int) (*compactor, *oneWriter) {
	store, data := &oneWriter{InmemStore: raft.NewInmemStore(), writing: make(chan struct{}, 1)}, make([]byte, size)
	c := &compactor{LogStore: store, ctx: ctx}
	for i := range uint64(10_000) {
		if err := c.StoreLog(&raft.Log{Index: i + 1, Data: data}); err != nil {
			t.Fatal(err)
		}
	}
	return c, store
}

func TestRenewalsAreAppendedDuringACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, store := logOf(t.Context(), t, 50<<10)
		var wg sync.WaitGroup
		wg.Go(func() {
			for i := range uint64(100) {
				time.Sleep(7 * time.Millisecond)
				begun := time.Now()
				if err := c.StoreLog(&raft.Log{Index: 10_001 + i}); err != nil || time.Since(begun) > 5*time.Millisecond {
					t.Errorf("an append took %v: %v", time.Since(begun), err)
				}
			}
		})
		err := c.DeleteRange(1, 8000)
		wg.Wait()
		if first, _ := store.FirstIndex(); err != nil || first != 8001 {
			t.Errorf("the log begins at %d: %v", first, err)
		}
	})
}

func TestWhatIsDroppedAtOnce(t *testing.T) {
	for _, row := range []struct {
		name     string
		size     int
		from, to uint64
	}{
		{"the small entries of one cluster", 200, 1, 8000},
		{"an end that the leader replaces", 50 << 10, 2000, 10_000},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, store := logOf(t.Context(), t, row.size)
			if err := c.DeleteRange(row.from, row.to); err != nil || store.drops != 1 {
				t.Errorf("%s: %d parts: %v", row.name, store.drops, err)
			}
		})
	}
}

func TestACompactionSpendsNoTimeOnHolesOrNeedlessPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, store := logOf(t.Context(), t, 50<<10)
		store.afterHole = 100_000
		if err := c.StoreLogs([]*raft.Log{{Index: 100_000}, {Index: 100_001}}); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if err := c.DeleteRange(1, 100_000); err != nil || store.drops > 260 || time.Since(begun) > time.Second/2 {
			t.Errorf("500 MB took %d parts and %v: %v", store.drops, time.Since(begun), err)
		}
	})
}

func TestANodeThatClosesLeavesALogWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		c, store := logOf(ctx, t, 50<<10)
		err := c.DeleteRange(1, 8000)
		first, _ := store.FirstIndex()
		if err != nil || first <= 1 || first > 4000 {
			t.Fatalf("the log begins at %d: %v", first, err)
		}
		for i := first; i <= 10_000; i++ {
			if err := store.GetLog(i, new(raft.Log)); err != nil {
				t.Fatalf("entry %d: %v", i, err)
			}
		}
	})
}
