package mysqlverify

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"

	"github.com/solevip/solevip/database/verify"
)

// hashValue returns an expression for a column's exact value. Its text is short, and has no comma.
func hashValue(c verify.Column) string {
	value := quoteName(c.Name)
	switch familyOf(c) {
	case integer, decimal, temporal:
	case float: // a FLOAT is printed with only six digits
		value += " + 0e0"
	case bits:
		value += " + 0"
	case vector: // MySQL passes it to few functions
		value = "CRC32(HEX(" + value + "))"
	default: // the stored bytes are hashed in place, so max_allowed_packet and character sets don't matter
		value = "CRC32(" + value + ")"
	}
	if c.Nullable {
		return "IFNULL(" + value + ", _binary'N')"
	}
	return value
}

// hashRow returns the expression for a row's hash. A CRC is linear, so a sum of plain ones would
// too often survive a swap of two rows' values. The outer CRC reads the inner one's decimal digits,
// which is not linear.
func hashRow(columns []verify.Column) string {
	if len(columns) == 0 {
		return "CRC32('')"
	}
	return "CRC32(CRC32(CONCAT_WS(_binary',', " + join(columns, hashValue) + ")))"
}

func lowestBits(hash string, count int) string {
	return fmt.Sprintf("(%s & %d)", hash, uint64(1)<<count-1)
}

// fromPiece returns the clauses FROM and WHERE for a piece.
func fromPiece(p verify.Piece) (string, error) {
	if min(p.Bits, p.OnlyBits) < 0 || max(p.Bits, p.OnlyBits) > verify.HashBits {
		return "", errors.New("the request has an invalid number of bits")
	}
	if err := checkColumns(p.Columns); err != nil {
		return "", err
	}
	from, err := fromSpan(p.Span, "<=")
	if len(p.Only) > 0 {
		buckets := join(p.Only, func(bucket uint32) string { return fmt.Sprint(bucket) })
		from += " AND " + lowestBits(hashRow(p.Columns), p.OnlyBits) + " IN (" + buckets + ")"
	}
	return from, err
}

func sumStatement(p verify.Piece) (string, error) {
	from, err := fromPiece(p)
	if err != nil {
		return "", err
	}
	hash := hashRow(p.Columns)
	sums := "COUNT(*) AS n, SUM(" + hash + ") AS total" + from
	if p.Bits == 0 {
		return "SELECT " + tag + " " + sums, nil
	}
	return "SELECT " + tag + " " + lowestBits(hash, p.Bits) + " AS bucket, " + sums + " GROUP BY 1", nil
}

// Sum implements [verify.Source].
func (s *Source) Sum(ctx context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	return withSession(ctx, s, func(c *session) (all []verify.Sums, err error) {
		all = make([]verify.Sums, len(pieces))
		for i, p := range pieces {
			if all[i], err = c.sumPiece(ctx, p); err != nil {
				return nil, fmt.Errorf("checksum of %s: %w", p.Span.Table, err)
			}
		}
		return all, nil
	})
}

func (c *session) sumPiece(ctx context.Context, p verify.Piece) (verify.Sums, error) {
	statement, err := sumStatement(p)
	if err != nil {
		return verify.Sums{}, err
	}
	rows, err := c.scan(ctx, statement)
	if err != nil {
		skip, err := skipFor(err)
		return verify.Sums{Skip: skip}, err
	}
	sums := verify.Sums{Buckets: map[uint32]verify.Sum{}}
	for _, r := range rows {
		if r.number("n") == 0 {
			continue
		}
		total, valid := new(big.Int).SetString(r["total"], 10)
		if !valid {
			return verify.Sums{Skip: verify.Unreadable}, nil
		}
		hash := total.And(total, new(big.Int).SetUint64(math.MaxUint64)).Uint64()
		sums.Buckets[uint32(r.number("bucket"))] = verify.Sum{Rows: r.number("n"), Hash: hash}
	}
	return sums, nil
}
