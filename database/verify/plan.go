package verify

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// item is an object that is to be compared.
type item struct {
	Object // the primary's entry, or else the replica's
	depth  Depth
	start  Span // of the rows; a cursor may have moved it

	// These are from the newest description.
	columns []Column
	times   Times

	outcome // guarded by the [tally]
}

// planItems lists the objects of either server that the options select, in the order of their comparison.
func planItems(primary, replica Catalog, o Options) ([]*item, error) {
	if primary.Physical && len(o.Tables) > 0 {
		return nil, errors.New("the replicas are physical copies, so no table is compared; leave out --table")
	}
	entries := map[Name][2]Object{}
	for side, catalog := range []Catalog{primary, replica} {
		for _, object := range catalog.Objects {
			both := entries[object.Name]
			both[side] = object
			entries[object.Name] = both
		}
	}
	names, err := matchTables(slices.SortedFunc(maps.Keys(entries), Name.compare), o.Tables)
	var items []*item
	for _, name := range names {
		both, depth := entries[name], AllRows
		if o.Select != nil {
			depth = o.Select(both[0], both[1])
		}
		it := &item{Object: cmp.Or(both[0], both[1]), depth: depth, start: Span{Table: name}}
		if name.Kind != KindTable {
			it.depth = min(depth, DefinitionOnly)
		}
		it.Fragile, it.Bytes = both[0].Fragile || both[1].Fragile, max(both[0].Bytes, both[1].Bytes)
		if it.Rows = max(both[0].Rows, both[1].Rows); depth != Nothing {
			items = append(items, it)
		}
	}
	if o.ChangedSince != 0 {
		slices.SortStableFunc(items, func(a, b *item) int {
			return cmp.Or(cmp.Compare(a.rank(o.ChangedSince), b.rank(o.ChangedSince)), cmp.Compare(a.Bytes, b.Bytes))
		})
	}
	return items, err
}

// rank is lower for an object in which an unlogged write is likelier, or is found sooner.
func (it *item) rank(since int64) int {
	switch {
	case it.Name.Kind != KindTable || it.Times.Defined >= since:
		return 0
	case it.Times.Written >= since:
		return 1
	}
	return 2
}

// matchTables returns the tables that [Request.Tables] names, or all objects without a pattern.
func matchTables(names []Name, patterns []string) ([]Name, error) {
	if len(patterns) == 0 {
		return names, nil
	}
	chosen := map[Name]bool{}
	for _, pattern := range patterns {
		expression := strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")
		if !strings.Contains(pattern, ".") {
			expression += `\..*`
		}
		matcher, err := regexp.Compile("(?is)^" + expression + "$")
		found := false
		for _, name := range names {
			if err == nil && name.Kind == KindTable && matcher.MatchString(name.Path()) {
				chosen[name], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("no table matches %.200q; write SCHEMA, or SCHEMA.TABLE", pattern)
		}
	}
	return slices.DeleteFunc(names, func(name Name) bool { return !chosen[name] }), nil
}

// skipToCursor returns the items from a cursor on, and counts the others as done.
func skipToCursor(items []*item, at Cursor, t *tally) []*item {
	if at.Span.Table == (Name{}) {
		return items
	}
	i, found := slices.BinarySearchFunc(items, at.Span.Table, func(it *item, n Name) int { return it.Name.compare(n) })
	for _, done := range items[:i] {
		t.finishItem(done)
	}
	if found {
		items[i].start = at.Span
	}
	return items[i:]
}
