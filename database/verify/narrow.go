package verify

import (
	"context"
	"slices"
)

// A part that doesn't match is made smaller until its rows can be read one by one. That tells the rows
// that differ from those that clients are changing, and bounds the memory.
const (
	// A range of keys is divided into fanOut ranges while it has more than leafRows rows.
	fanOut   = 32
	leafRows = 256
	// So many ranges are summed, or read row by row, in one request.
	rangesAtOnce, leavesAtOnce = 256, 64

	// Without a key, each step sorts the rows by stepBits more of their hash, and follows up to
	// bucketsAtOnce buckets, until about bucketRows rows are left.
	stepBits      = 12
	bucketsAtOnce = 16
	bucketRows    = 4096
)

// narrowByKey finds the differences in parts that have not matched.
func (c *comparison) narrowByKey(ctx context.Context, suspects []part) error {
	var leaves, ranges []part
	for _, p := range suspects {
		smaller, err := c.divide(ctx, p)
		switch {
		case err != nil:
			return err
		case len(smaller) > 0:
			ranges = append(ranges, smaller...)
		case p.rows <= leafRows:
			leaves = append(leaves, p)
		case !c.isAbandoned(p.item):
			if err := c.narrowByHash(ctx, p); err != nil {
				return err
			}
		}
	}
	for some := range slices.Chunk(leaves, leavesAtOnce) {
		if _, err := c.proveRows(ctx, c.withoutAbandoned(some)); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(ranges, rangesAtOnce) {
		some = c.withoutAbandoned(some)
		t := c.newPartsTrial(some)
		if err := c.screen(ctx, t); err != nil {
			return err
		}
		if err := c.narrowByKey(ctx, c.collectSuspects(t, some)); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) withoutAbandoned(parts []part) []part {
	return slices.DeleteFunc(parts, func(p part) bool { return c.isAbandoned(p.item) })
}

// divide returns the ranges of a part, or none if it is small or can't be divided.
func (c *comparison) divide(ctx context.Context, p part) (ranges []part, err error) {
	if p.rows <= leafRows || c.isAbandoned(p.item) {
		return nil, nil
	}
	from := c.primary
	if p.moreOnReplica {
		from = c.replica
	}
	split, err := c.split(ctx, from, SplitRequest{p.piece.Span, max(p.rows/fanOut+1, leafRows/2), fanOut - 1})
	if split.Skip != "" {
		c.recordSkip(p.item, split.Skip)
	}
	if err != nil || len(split.Bounds) == 0 {
		return nil, err
	}
	p.bytes /= int64(len(split.Bounds) + 1)
	p.piece.Span.Key = split.Key
	for _, bound := range append(split.Bounds, p.piece.Span.Through) {
		p.piece.Span.Through = bound
		ranges = append(ranges, p)
		p.piece.Span.After = bound
	}
	return ranges, nil
}

// narrowByHash finds a difference in a part that no key divides. Each reading scans all of it.
func (c *comparison) narrowByHash(ctx context.Context, p part) error {
	followsAll := true
	for rows := p.rows; rows > bucketRows && p.piece.OnlyBits+stepBits < HashBits; {
		p.piece.Bits = p.piece.OnlyBits + stepBits
		t := c.newPartsTrial([]part{p})
		if err := c.screen(ctx, t); err != nil {
			return err
		}
		s := t.subjects[0]
		if s.skip != "" {
			c.recordSkip(p.item, s.skip)
		}
		buckets := s.listSuspects()
		if len(buckets) == 0 {
			c.skipUnless(followsAll, p)
			return nil
		}
		followsAll = followsAll && len(buckets) <= bucketsAtOnce
		p.piece.Only, p.piece.OnlyBits, rows = buckets[:min(len(buckets), bucketsAtOnce)], p.piece.Bits, 0
		for _, bucket := range p.piece.Only {
			rows += max(s.primary.Buckets[bucket].Rows, s.replica.Buckets[bucket].Rows)
		}
	}
	differs, err := c.proveRows(ctx, []part{p})
	c.skipUnless(followsAll || differs, p)
	return err
}

func (c *comparison) skipUnless(decided bool, p part) {
	if !decided {
		c.recordSkip(p.item, Changing)
	}
}

// proveRows reads parts row by row, and records those that differ.
func (c *comparison) proveRows(ctx context.Context, parts []part) (differs bool, _ error) {
	for i := range parts {
		parts[i].piece.Bits = HashBits
	}
	t := c.newPartsTrial(parts)
	if err := c.prove(ctx, t); err != nil {
		return false, err
	}
	for i, p := range parts {
		s := t.subjects[i]
		if hashes := s.listProved(); len(hashes) > 0 {
			differs = true
			if err := c.recordRows(ctx, p, hashes); err != nil {
				return differs, err
			}
		} else if s.skip != "" {
			c.recordSkip(p.item, s.skip)
		}
	}
	return differs, nil
}

// recordRows records a part in which the rows with some hashes differ, with their keys.
func (c *comparison) recordRows(ctx context.Context, p part, hashes []uint32) error {
	found := leaf{chunk: p.chunk, span: p.piece.Span, dense: 2*int64(len(hashes)) > p.rows}
	d := Difference{How: RowsDiffer}
	if !c.hasDifference(p.item) { // the table may have changed since it was described
		described, err := c.primary.Describe(ctx, []Name{p.item.Name})
		if err != nil {
			return blame("primary", err)
		}
		for _, description := range described {
			d.Times = description.Times
		}
		c.recordDifference(p.item, d)
	}
	if c.o.Brief {
		return nil
	}
	p.piece.Bits, p.piece.Only, p.piece.OnlyBits = 0, hashes, HashBits
	ours, theirs, err := readBoth(ctx, c, p.bytes, func(ctx context.Context, s Source) (Range, error) {
		return s.Locate(ctx, p.piece)
	})
	found.ranges = slices.DeleteFunc(slices.Compact([]Range{ours, theirs}), func(r Range) bool { return r == Range{} })
	c.recordDifference(p.item, d, found)
	return err
}
