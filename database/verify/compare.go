package verify

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/solevip/solevip/internal/host/sleep"
)

// Depth is how much of an object is compared.
type Depth int

// The depths.
const (
	Nothing Depth = iota
	DefinitionOnly
	FirstRows // a table's first few megabytes, or all of one without a key
	AllRows
)

// Options say what to compare, and how. The zero value compares everything, one read at a time.
type Options struct {
	// Tables is [Request.Tables].
	Tables []string
	// Select chooses the depth for an object from each server's entry, which is zero if it has none.
	Select func(primary, replica Object) Depth
	// ChangedSince puts the tables first that the primary has changed since that Unix time.
	ChangedSince int64
	// Brief ends a table's comparison at its first difference, and names no keys.
	Brief bool
	// Workers is how many reads run at once on each server. Pace slows them down.
	Workers int
	Pace    Pace

	// Resume continues a comparison from a cursor that Checkpoint was given. Everything before such a
	// cursor was found equal. Both need one worker, and no ChangedSince.
	Resume     Cursor
	Checkpoint func(Cursor)

	// Progress and Found may be nil, and are never called side by side. Found gets each object that
	// differs as soon as that is proved.
	Progress func(Progress)
	Found    func(Difference)
}

// Cursor is a place in a comparison. It may contain a key, so it is kept only beside the data.
type Cursor struct {
	// Span.Table is the next object, and Span.After the last key that was compared in it.
	Span Span `json:"span"`
}

const (
	// batchSize is how many objects are described with one request.
	batchSize = 128
	// attempts is how often a table is tried while it is locked, with lockPause in between.
	attempts  = 3
	lockPause = time.Second
)

// comparison is one call of [Compare].
type comparison struct {
	o                Options
	primary, replica Source
	seriesDiffer     bool
	*tally
}

// Compare finds what a replica has differently from its primary. The primary must be committing
// heartbeats, or no difference can be proved. With an error, the result has what was proved so far.
func Compare(ctx context.Context, primary, replica Source, o Options) (Result, error) {
	c := &comparison{o: o, primary: primary, replica: replica}
	if _, err := c.catchUp(ctx); err != nil {
		return Result{}, err
	}
	ours, theirs, err := readBoth(ctx, c, 0, func(ctx context.Context, s Source) (Catalog, error) {
		return s.List(ctx)
	})
	if err != nil {
		return Result{}, err
	}
	items, err := planItems(ours, theirs, o)
	if err != nil {
		return Result{}, err
	}
	c.seriesDiffer, c.tally = ours.Series != theirs.Series, newTally(items, o)
	err = c.compareItems(ctx, skipToCursor(items, o.Resume, c.tally))
	for attempt := 1; attempt < attempts && err == nil; attempt++ {
		if locked := c.takeLocked(); len(locked) > 0 {
			sleep.For(ctx, lockPause)
			err = c.compareItems(ctx, locked)
		}
	}
	result := c.buildResult()
	result.Physical, result.SeriesDiffer = ours.Physical, c.seriesDiffer
	return result, err
}

// compareItems describes the next batch while the workers read the rows of the last.
func (c *comparison) compareItems(ctx context.Context, items []*item) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(c.o.Workers, 1) + 1)
	group.Go(func() error {
		submit := func(parts []part) error { return c.compareParts(ctx, parts) }
		if c.o.Workers > 1 {
			submit = func(parts []part) error {
				group.Go(func() error { return c.compareParts(ctx, parts) })
				return context.Cause(ctx)
			}
		}
		for batch := range slices.Chunk(items, batchSize) {
			c.checkpoint(Span{Table: batch[0].Name, Key: batch[0].start.Key, After: batch[0].start.After})
			if err := c.compareDefinitions(ctx, batch); err != nil {
				return err
			}
			if err := c.submitRows(ctx, batch, submit); err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

// compareDefinitions leaves each table whose rows can be compared with its columns.
func (c *comparison) compareDefinitions(ctx context.Context, batch []*item) error {
	ours, theirs := make([]Description, len(batch)), make([]Description, len(batch))
	t := newTrial(len(batch), func(ctx context.Context, subjects []int) (primary, replica []Sums, _ error) {
		var names []Name
		for _, i := range subjects {
			names = append(names, batch[i].Name)
		}
		a, b, err := readEach(ctx, c, 0, len(names), func(ctx context.Context, s Source) ([]Description, error) {
			return s.Describe(ctx, names)
		})
		for j := range a {
			ours[subjects[j]], theirs[subjects[j]] = a[j], b[j]
			primary, replica = append(primary, c.sumOf(a[j])), append(replica, c.sumOf(b[j]))
		}
		return primary, replica, err
	})
	if err := c.prove(ctx, t); err != nil {
		return err
	}
	for i, it := range batch {
		it.columns, it.times = nil, ours[i].Times
		switch skip := cmp.Or(t.subjects[i].skip, ours[i].Skip, theirs[i].Skip); {
		case len(t.subjects[i].listProved()) > 0:
			c.recordDifference(it, describeDifference(ours[i], theirs[i]))
		case skip != "" && (it.depth > DefinitionOnly || skip != NotStored):
			c.recordSkip(it, skip)
		case it.depth > DefinitionOnly:
			it.columns = ours[i].Columns
		}
	}
	return nil
}

// sumOf lets a definition be judged like a table of one row.
func (c *comparison) sumOf(d Description) Sums {
	switch {
	case d.Skip == Locked:
		return Sums{Skip: Locked}
	case !d.Exists:
		return Sums{}
	case c.seriesDiffer:
		return Sums{Buckets: map[uint32]Sum{0: {1, d.Outline}}}
	}
	return Sums{Buckets: map[uint32]Sum{0: {1, d.Definition}}}
}

func describeDifference(primary, replica Description) Difference {
	d := Difference{How: DefinitionDiffers, Primary: primary.Detail, Replica: replica.Detail}
	if !replica.Exists {
		d.How = Missing
	} else if !primary.Exists {
		d.How = Extra
	}
	return d
}
