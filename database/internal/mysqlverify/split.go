package mysqlverify

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/solevip/solevip/database/verify"
)

const (
	// sampleRows is how many keys are read to see whether an integer key is dense.
	sampleRows = 256
	// widestGap is the average distance up to which integer keys count as dense.
	widestGap = 4
)

// Split implements [verify.Source].
func (s *Source) Split(ctx context.Context, request verify.SplitRequest) (verify.Split, error) {
	return withSession(ctx, s, func(c *session) (verify.Split, error) {
		split, err := c.split(ctx, request)
		if err == nil {
			return split, nil
		}
		skip, err := skipFor(err)
		if err != nil {
			return verify.Split{}, fmt.Errorf("division of %s: %w", request.Span.Table, err)
		}
		return verify.Split{Skip: skip}, nil
	})
}

func (c *session) split(ctx context.Context, request verify.SplitRequest) (verify.Split, error) {
	span := request.Span
	if _, err := fromSpan(span, "<"); err != nil {
		return verify.Split{}, err
	}
	if request.Rows < 1 || request.Count < 0 {
		return verify.Split{}, errors.New("the request has an invalid size")
	}
	k, err := c.findKey(ctx, span.Table)
	switch {
	case err != nil:
		return verify.Split{}, err
	case len(span.Key) == 0:
		span.Key = k.bounded
	case !slices.Equal(span.Key, k.bounded): // without its index, each bound would cost a sort of the table
		return verify.Split{Key: span.Key}, nil
	}
	next := c.countToBound
	if len(k.columns) == 1 && familyOf(k.columns[0]) == integer && request.Rows > sampleRows {
		next = c.calculateBound
	}
	split := verify.Split{Key: span.Key}
	for len(span.Key) > 0 && len(split.Bounds) < request.Count {
		if span.After, err = next(ctx, span, request.Rows); err != nil || span.After == nil {
			break
		}
		split.Bounds = append(split.Bounds, span.After)
	}
	return split, err
}

// countToBound returns the key of a span's nth row, or nil if that isn't below the span's end.
func (c *session) countToBound(ctx context.Context, span verify.Span, n int64) (verify.Bound, error) {
	return c.readBound(ctx, span, "ASC", n-1)
}

// calculateBound is [session.countToBound] for a unique integer key. Where that is dense, it adds to
// a key instead of reading all rows in between. The piece may then have fewer rows, but never more.
func (c *session) calculateBound(ctx context.Context, span verify.Span, n int64) (verify.Bound, error) {
	var keys [3]big.Int
	first, sampled, last := &keys[0], &keys[1], &keys[2]
	for i, at := range []struct {
		order  string
		offset int64
	}{{"ASC", 0}, {"ASC", sampleRows}, {"DESC", 0}} {
		bound, err := c.readBound(ctx, span, at.order, at.offset)
		if bound == nil {
			return nil, err
		}
		if _, valid := keys[i].SetString(string(bound[0]), 10); !valid {
			return nil, refusal{errDefinitionChanged}
		}
	}
	if sampled.Sub(sampled, first).Cmp(big.NewInt(sampleRows*widestGap)) > 0 {
		return c.countToBound(ctx, span, n)
	}
	if first.Add(first, big.NewInt(n-1)).Cmp(last) > 0 {
		return nil, nil
	}
	return verify.Bound{[]byte(first.String())}, nil
}

func (c *session) readBound(ctx context.Context, span verify.Span, order string, offset int64) (verify.Bound, error) {
	from, err := fromSpan(span, "<")
	if err != nil {
		return nil, err
	}
	rows, err := c.scan(ctx, selectKey(span.Key, storedValue, from, order, offset))
	if len(rows) == 0 {
		return nil, err
	}
	bound := make(verify.Bound, len(span.Key))
	for i, column := range span.Key {
		bound[i] = []byte(rows[0].keyPart(i))
		if _, err := quoteValue(column, bound[i]); err != nil {
			return nil, refusal{errDefinitionChanged}
		}
	}
	return bound, nil
}

// storedValue keeps a text in its column's character set.
func storedValue(c verify.Column) string {
	if familyOf(c) == characters {
		return "CAST(" + quoteName(c.Name) + " AS BINARY)"
	}
	return quoteName(c.Name)
}
