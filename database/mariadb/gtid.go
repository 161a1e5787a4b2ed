package mariadb

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/logfile"
)

// gtid names a transaction: the server that wrote it first gave it the next number of its domain.
type gtid struct {
	domain, server uint32
	number         uint64
}

func (g gtid) String() string { return fmt.Sprintf("%d-%d-%d", g.domain, g.server, g.number) }

// position is a list of transactions: the last of each domain, or, as the state of a log, the last
// of each domain and server.
type position []gtid

func parsePosition(text string) (position, error) {
	var out position
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		fields := strings.Split(part, "-")
		if len(fields) != 3 {
			return nil, fmt.Errorf("%q is not a GTID", part)
		}
		domain, err1 := strconv.ParseUint(fields[0], 10, 32)
		server, err2 := strconv.ParseUint(fields[1], 10, 32)
		number, err3 := strconv.ParseUint(fields[2], 10, 64)
		if err1 != nil || err2 != nil || err3 != nil {
			return nil, fmt.Errorf("%q is not a GTID", part)
		}
		out = append(out, gtid{uint32(domain), uint32(server), number})
	}
	return out, nil
}

func (p position) String() string {
	parts := make([]string, len(p))
	for i, g := range p {
		parts[i] = g.String()
	}
	return strings.Join(parts, ",")
}

// last is the highest transaction of each domain, in order of domains.
func (p position) last() position {
	out := slices.SortedStableFunc(slices.Values(p), func(a, b gtid) int {
		return cmp.Or(cmp.Compare(a.domain, b.domain), cmp.Compare(b.number, a.number))
	})
	return slices.CompactFunc(out, func(a, b gtid) bool { return a.domain == b.domain })
}

// reaches reports whether a server that has applied up to p has all that was received up to the
// other position.
func (p position) reaches(received position) bool {
	applied := p.last()
	return !slices.ContainsFunc(received, func(r gtid) bool {
		return !slices.ContainsFunc(applied, func(a gtid) bool {
			return a.domain == r.domain && (a.number > r.number || a == r)
		})
	})
}

// has reports whether a log with this state has a transaction. The same number from another server
// is a fork.
func (p position) has(g gtid) bool {
	return slices.ContainsFunc(p, func(o gtid) bool { return o.domain == g.domain && o.server == g.server && o.number >= g.number })
}

// numberOf returns the number that a log's state has for a transaction's domain and server, or 0.
func (p position) numberOf(g gtid) uint64 {
	if i := slices.IndexFunc(p, func(o gtid) bool { return o.domain == g.domain && o.server == g.server }); i >= 0 {
		return p[i].number
	}
	return 0
}

// beyond lists what a log with this state has last of each domain and server, where the other lacks
// it.
func (p position) beyond(other position) position {
	return slices.DeleteFunc(slices.Clone(p), other.has)
}

func (p position) unique() position {
	var out position
	for _, g := range p {
		if !slices.Contains(out, g) {
			out = append(out, g)
		}
	}
	return out
}

// newest is the highest transaction of each domain and server.
func (p position) newest() position {
	return slices.DeleteFunc(p.unique(), func(g gtid) bool {
		return slices.ContainsFunc(p, func(o gtid) bool { return o.domain == g.domain && o.server == g.server && o.number > g.number })
	})
}

func gtidOf(t logfile.Transaction) gtid { return gtid{t.Domain, t.Server, t.Number} }
