package verify

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"
)

// pair is two servers in memory, in virtual time. The drivers' tests compare real ones.
type pair struct {
	mu               sync.Mutex
	primary, replica *server
	log              []change
	began            time.Time
	// lag is how long a change takes to reach the replica.
	lag time.Duration
	// stalledAt is when the primary's commits began to wait, or zero. The replica still applies them.
	stalledAt time.Time
}

type change struct {
	at    time.Time
	apply func(*server)
}

type server struct {
	*pair
	tables  map[string]*table
	applied int // changes of the log
	series  string

	rowsRead, mostBuckets int
}

type table struct {
	rows       map[int]string
	definition uint64
	keyless    bool
	locked     bool
}

const rowBytes = 1000

func newPair(tables map[string]int) *pair {
	p := &pair{began: time.Now()}
	p.primary, p.replica = &server{pair: p}, &server{pair: p}
	for _, s := range []*server{p.primary, p.replica} {
		s.tables = map[string]*table{}
		for name, rows := range tables {
			s.tables[name] = &table{rows: map[int]string{}, keyless: name == "keyless"}
			for key := 1; key <= rows; key++ {
				s.tables[name].rows[key] = "first"
			}
		}
	}
	return p
}

// commit logs a change of a row.
func (p *pair) commit(table string, key int, value string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = append(p.log, change{time.Now(), func(s *server) { s.tables[table].rows[key] = value }})
}

// enter takes the lock and the time of a read, and applies the changes that are due.
func (s *server) enter() (leave func()) {
	time.Sleep(time.Millisecond)
	s.mu.Lock()
	for ; s.applied < len(s.log); s.applied++ {
		c := s.log[s.applied]
		if s == s.replica && time.Since(c.at) < s.lag || s == s.primary && !s.stalledAt.IsZero() {
			break
		}
		c.apply(s)
	}
	return s.mu.Unlock
}

func nameOf(table string) Name { return Name{KindTable, "shop", table} }

func (s *server) List(context.Context) (Catalog, error) {
	defer s.enter()()
	c := Catalog{Series: s.series}
	for name, t := range s.tables {
		rows := int64(len(t.rows))
		c.Objects = append(c.Objects, Object{Name: nameOf(name), Rows: rows, Bytes: rows * rowBytes})
	}
	return c, nil
}

func (s *server) Describe(_ context.Context, names []Name) (all []Description, _ error) {
	defer s.enter()()
	for _, name := range names {
		var d Description
		if t := s.tables[name.Name]; t != nil && t.locked {
			d.Skip = Locked
		} else if t != nil {
			d = Description{Exists: true, Definition: t.definition, Columns: []Column{{Name: "value"}}}
		}
		all = append(all, d)
	}
	return all, nil
}

func boundOf(key int) Bound { return Bound{binary.BigEndian.AppendUint64(nil, uint64(key))} }

// keys relies on small keys, which it walks through in order.
func (s *server) keys(span Span) (keys []int) {
	rows, after, through := s.tables[span.Table.Name].rows, 0, 0
	if span.After != nil {
		after = int(binary.BigEndian.Uint64(span.After[0]))
	}
	if span.Through != nil {
		through = int(binary.BigEndian.Uint64(span.Through[0]))
	} else {
		for key := range maps.Keys(rows) {
			through = max(through, key)
		}
	}
	for key := after + 1; key <= through; key++ {
		if _, exists := rows[key]; exists {
			keys = append(keys, key)
		}
	}
	return keys
}

func (s *server) Split(_ context.Context, r SplitRequest) (split Split, _ error) {
	defer s.enter()()
	if s.tables[r.Span.Table.Name].keyless {
		return split, nil
	}
	keys := s.keys(r.Span)
	split.Key = []Column{{Name: "id"}}
	for i := int(r.Rows) - 1; i < len(keys)-1 && len(split.Bounds) < r.Count; i += int(r.Rows) {
		split.Bounds = append(split.Bounds, boundOf(keys[i]))
	}
	return split, nil
}

func lowest(hash uint32, bits int) uint32 { return uint32(uint64(hash) & (1<<bits - 1)) }

func (s *server) scan(p Piece, each func(key int, hash uint32)) {
	rows := s.tables[p.Span.Table.Name].rows
	for _, key := range s.keys(p.Span) {
		s.rowsRead++
		hash := crc32.ChecksumIEEE(append(strconv.AppendInt(nil, int64(key), 10), rows[key]...))
		if _, listed := slices.BinarySearch(p.Only, lowest(hash, p.OnlyBits)); listed || len(p.Only) == 0 {
			each(key, hash)
		}
	}
}

func (s *server) Sum(_ context.Context, pieces []Piece) (all []Sums, _ error) {
	defer s.enter()()
	buckets := 0
	for _, p := range pieces {
		sums := Sums{Buckets: map[uint32]Sum{}}
		s.scan(p, func(_ int, hash uint32) {
			sum := sums.Buckets[lowest(hash, p.Bits)]
			sums.Buckets[lowest(hash, p.Bits)] = Sum{sum.Rows + 1, sum.Hash + uint64(hash)}
		})
		all, buckets = append(all, sums), buckets+len(sums.Buckets)
	}
	s.mostBuckets = max(s.mostBuckets, buckets)
	return all, nil
}

func (s *server) Locate(_ context.Context, p Piece) (r Range, _ error) {
	defer s.enter()()
	if !s.tables[p.Span.Table.Name].keyless {
		s.scan(p, func(key int, _ uint32) {
			if r.Last = fmt.Sprint(key); r.Key == "" {
				r.Key, r.First = "id", r.Last
			}
		})
	}
	return r, nil
}

func (s *server) Mark(context.Context) (Mark, error) {
	defer s.enter()()
	at := time.Now()
	if !s.stalledAt.IsZero() {
		at = s.stalledAt
	}
	return Mark{strconv.Itoa(len(s.log)), 1 + uint64(at.Sub(s.began)/time.Second)}, nil
}

func (s *server) Await(_ context.Context, position string) (bool, error) {
	defer s.enter()()
	end, err := strconv.Atoi(position)
	return s.applied >= end, err
}
