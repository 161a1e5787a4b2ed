package verify

import (
	"cmp"
	"slices"
	"sync"
)

// maxLeaves is after how many differing ranges of at most [leafRows] rows a table's comparison ends.
const maxLeaves = 128

// outcome is what a comparison has found of one object.
type outcome struct {
	difference *Difference
	leaves     []leaf
	skip       Skip
	rows       int64 // that were read
	bytes      int64 // that count as done
	finished   bool
}

// leaf is a small range of keys in which rows differ.
type leaf struct {
	chunk  int // orders the leaves of parallel workers
	span   Span
	dense  bool // most of its rows differ
	ranges []Range
}

// tally collects the outcomes, for all workers.
type tally struct {
	o     Options
	items []*item

	mu       sync.Mutex
	progress Progress
	flawed   bool // something differs or was locked, so no later cursor may be saved
}

func newTally(items []*item, o Options) *tally {
	t := &tally{o: o, items: items, progress: Progress{TotalObjects: len(items)}}
	for _, it := range items {
		t.progress.TotalBytes += it.workBytes()
	}
	t.reportProgress()
	return t
}

// workBytes estimates how much of an object will be read.
func (it *item) workBytes() int64 {
	switch it.depth {
	case AllRows:
		return it.Bytes
	case FirstRows:
		return min(it.Bytes, smallChunk)
	}
	return 0
}

func (t *tally) reportProgress() {
	if t.o.Progress != nil {
		t.o.Progress(t.progress)
	}
}

// recordRead counts a part whose first reading is done. The last part of a table finishes it.
func (t *tally) recordRead(p part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.item.rows += p.rows
	t.advance(p.item, p.bytes, p.last)
}

func (t *tally) finishItem(it *item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance(it, 0, true)
}

func (t *tally) advance(it *item, bytes int64, finish bool) {
	left := it.workBytes() - it.bytes
	if finish && !it.finished {
		it.finished, bytes = true, left
		t.progress.Objects++
	}
	it.bytes += min(bytes, left)
	t.progress.Bytes += min(bytes, left)
	t.reportProgress()
}

func (t *tally) checkpoint(next Span) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.o.Checkpoint != nil && !t.flawed {
		t.o.Checkpoint(Cursor{next})
	}
}

func (t *tally) recordSkip(it *item, why Skip) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if it.skip != Locked { // which is tried again
		it.skip = why
	}
	t.flawed = t.flawed || why == Locked || why == Unreadable
}

func (t *tally) recordDifference(it *item, d Difference, leaves ...leaf) {
	t.mu.Lock()
	defer t.mu.Unlock()
	it.leaves, t.flawed = append(it.leaves, leaves...), t.flawed || !it.Local
	if it.difference != nil {
		return
	}
	d.Name, d.Local, d.Times = it.Name, it.Local, cmp.Or(d.Times, it.times)
	if it.difference = &d; t.o.Found != nil {
		t.o.Found(d)
	}
}

func (t *tally) hasDifference(it *item) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return it.difference != nil
}

// isAbandoned reports whether the rest of a table is left unread. The caller must have more to read.
func (t *tally) isAbandoned(it *item) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if it.difference != nil && (t.o.Brief || len(it.leaves) >= maxLeaves) {
		it.difference.More = true
		return true
	}
	return it.skip == Locked || it.skip == Unreadable
}

// takeLocked returns the objects that need another attempt, and forgets their last one.
func (t *tally) takeLocked() (locked []*item) {
	for _, it := range t.items {
		if it.skip == Locked && it.difference == nil {
			it.skip, it.rows, it.start = "", 0, Span{Table: it.Name}
			locked = append(locked, it)
		}
	}
	return locked
}

func (t *tally) buildResult() Result {
	r := Result{Objects: len(t.items)}
	byName := func(a, b *item) int { return a.Name.compare(b.Name) }
	for _, it := range slices.SortedFunc(slices.Values(t.items), byName) {
		if r.Rows += it.rows; it.Name.Kind == KindTable {
			r.Tables++
		}
		switch d := it.difference; {
		case d != nil:
			d.Ranges, d.More = mergeRanges(it.leaves), d.More || it.skip != ""
			r.Differences = append(r.Differences, *d)
		case it.skip != "":
			r.Skipped = append(r.Skipped, Skipped{it.Name, it.skip})
		}
	}
	return r
}

// mergeRanges joins neighbours in which most rows differ.
func mergeRanges(leaves []leaf) (ranges []Range) {
	slices.SortStableFunc(leaves, func(a, b leaf) int { return cmp.Compare(a.chunk, b.chunk) })
	var previous leaf
	for _, l := range leaves {
		adjacent := slices.EqualFunc(previous.span.Through, l.span.After, slices.Equal)
		if previous.dense && l.dense && adjacent && len(previous.ranges) == 1 && len(l.ranges) == 1 {
			ranges[len(ranges)-1].Last = l.ranges[0].Last
		} else {
			ranges = append(ranges, l.ranges...)
		}
		previous = l
	}
	return ranges
}
