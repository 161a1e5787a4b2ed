package verify

import (
	"cmp"
	"context"
)

// A table is read in chunks of about so many bytes. Each is one statement, which a DDL statement may
// have to wait for. Writes wait for the chunk of a fragile table.
const (
	largeChunk   = 32 << 20
	smallChunk   = 4 << 20 // at a pace, and for [FirstRows]
	fragileChunk = 1 << 20
	// maxFragileScan is the largest fragile table that is read in one statement, for lack of a key.
	maxFragileScan = 16 << 20

	minChunkRows, maxChunkRows = 64, 250_000
	// usualRowBytes stands in for the statistics of a table that has none yet.
	usualRowBytes = 256
)

// part is a piece of one item.
type part struct {
	item  *item
	piece Piece
	chunk int   // the number of the chunk that it is, or comes from
	last  bool  // that chunk ends the item
	bytes int64 // an estimate

	// These are from the last reading.
	rows          int64 // on the server that has more
	moreOnReplica bool
}

func (it *item) newPart(span Span, bytes int64) part {
	return part{item: it, piece: Piece{Span: span, Columns: it.columns}, bytes: bytes}
}

func (c *comparison) chunkBytes(it *item) int64 {
	switch {
	case it.Fragile:
		return fragileChunk
	case c.o.Pace.Share != 0 || it.depth == FirstRows:
		return smallChunk
	}
	return largeChunk
}

func (it *item) rowBytes() int64 {
	if it.Rows == 0 {
		return usualRowBytes
	}
	return max(it.Bytes/it.Rows, 1)
}

// submitRows hands out a batch's rows in the order of its items: small tables together, and large ones
// in chunks.
func (c *comparison) submitRows(ctx context.Context, batch []*item, submit func([]part) error) error {
	var small []part
	var smallBytes int64
	flush := func() error {
		parts := small
		if small, smallBytes = nil, 0; len(parts) == 0 {
			return nil
		}
		return submit(parts)
	}
	for _, it := range batch {
		limit := c.chunkBytes(it)
		isLarge := it.Bytes > limit || it.Rows > maxChunkRows
		if len(it.columns) == 0 {
			c.finishItem(it)
			continue
		}
		if isLarge || smallBytes+it.Bytes > max(limit, smallChunk) {
			if err := flush(); err != nil {
				return err
			}
		}
		if isLarge {
			if err := c.submitChunks(ctx, it, submit); err != nil {
				return err
			}
			continue
		}
		whole := it.newPart(Span{Table: it.Name}, it.Bytes)
		whole.last = true
		small, smallBytes = append(small, whole), smallBytes+it.Bytes
	}
	return flush()
}

// submitChunks walks through a large table by its key.
func (c *comparison) submitChunks(ctx context.Context, it *item, submit func([]part) error) error {
	rows := min(max(c.chunkBytes(it)/it.rowBytes(), minChunkRows), maxChunkRows)
	for rest, chunk := it.start, 0; !c.isAbandoned(it); chunk++ {
		c.checkpoint(rest)
		split, err := c.split(ctx, c.primary, SplitRequest{rest, rows, 1})
		if err != nil {
			return err
		}
		p := it.newPart(rest, rows*it.rowBytes())
		p.chunk, p.last = chunk, len(split.Bounds) == 0 || it.depth == FirstRows
		isKeyless := len(split.Key) == 0
		if isKeyless && it.Fragile && it.Bytes > maxFragileScan {
			split.Skip = cmp.Or(split.Skip, Blocking)
		}
		switch {
		case split.Skip != "":
			c.recordSkip(it, split.Skip)
			c.finishItem(it)
			return nil
		case isKeyless:
			p.bytes = it.Bytes
		case len(split.Bounds) > 0:
			p.piece.Span.Key, p.piece.Span.Through = split.Key, split.Bounds[0]
			rest.Key, rest.After = split.Key, split.Bounds[0]
		}
		if err := submit([]part{p}); err != nil || p.last {
			return err
		}
	}
	c.finishItem(it)
	return nil
}

// split counts no bytes, because the sum that follows reads the same pages.
func (c *comparison) split(ctx context.Context, from Source, request SplitRequest) (split Split, err error) {
	err = c.paced(ctx, 0, func() (err error) {
		split, err = from.Split(ctx, request)
		return err
	})
	return split, err
}

// newPartsTrial has a subject for each part.
func (c *comparison) newPartsTrial(parts []part) *trial {
	return newTrial(len(parts), func(ctx context.Context, subjects []int) (primary, replica []Sums, _ error) {
		var pieces []Piece
		var bytes int64
		for _, i := range subjects {
			pieces, bytes = append(pieces, parts[i].piece), bytes+parts[i].bytes
		}
		return readEach(ctx, c, bytes, len(pieces), func(ctx context.Context, s Source) ([]Sums, error) {
			return s.Sum(ctx, pieces)
		})
	})
}

// compareParts reads some parts once, and narrows down those that don't match.
func (c *comparison) compareParts(ctx context.Context, parts []part) error {
	t := c.newPartsTrial(parts)
	for t.rounds == 0 || t.hasUnread() {
		if _, err := c.playRound(ctx, t); err != nil {
			return err
		}
	}
	suspects := c.collectSuspects(t, parts)
	for _, p := range parts {
		c.recordRead(p)
	}
	return c.narrowByKey(ctx, suspects)
}

// hasUnread reports whether a subject was locked in the first round, and gets another.
func (t *trial) hasUnread() bool {
	for _, s := range t.subjects {
		if s.suspects == nil && s.skip == "" {
			return true
		}
	}
	return false
}

// collectSuspects notes each part's rows or skip, and returns the parts that have not matched.
func (c *comparison) collectSuspects(t *trial, parts []part) (suspects []part) {
	for i, s := range t.subjects {
		ours, theirs := s.primary.Buckets[0].Rows, s.replica.Buckets[0].Rows
		parts[i].rows, parts[i].moreOnReplica = max(ours, theirs), theirs > ours
		if s.skip != "" {
			c.recordSkip(parts[i].item, s.skip)
		} else if len(s.suspects) > 0 {
			suspects = append(suspects, parts[i])
		}
	}
	return suspects
}
