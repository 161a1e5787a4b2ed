package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/verify"
)

// tableReader is a daemon's way to the tables of its own server, or of another member's: [verify.Source].
type tableReader struct {
	p *Process
	s *Server
}

func (d *statements) Source() verify.Source { return tableReader{d.p, d.s} }

// remoteTables is [daemon.Database.Remote].
func (d *statements) remoteTables(node string) verify.Source {
	return tableReader{d.p, d.s.data.named(node)}
}

var errNoRoute = errors.New("the other member's daemon doesn't answer")

// query reads from a server that answers. Its delays have their own source of randomness.
func query[T any](ctx context.Context, r tableReader, what string, read func() (T, error)) (T, error) {
	var answer, none T
	var failed error
	s, w := r.s, r.s.n.w
	lost := r.p.wait(ctx, "read", s.n.name+" "+what, func(reply func()) {
		done := func(err error) { failed = err; reply() }
		w.after(w.readTime(), func() {
			switch peer := s.n.process; {
			case s.n == r.p.n:
			case peer == nil || !peer.mayDiffer():
				done(errNoRoute)
				return
			case peer.paused || !r.reachesPeer():
				w.after(5*time.Second, func() { done(errNoRoute) })
				return
			}
			if s.n != r.p.n {
				s.data.on(r.p.n).noteComparison(s)
			}
			(&statements{s: s}).when(func() (err error) { answer, err = read(); return err }, done)
		})
	})
	if lost != nil {
		return none, lost
	}
	return answer, failed
}

func (r tableReader) reachesPeer() bool {
	d := r.s.data
	return !d.parted && d.w.now >= max(d.unreadable, d.on(r.p.n).linkCut)
}

// readTime is long enough for clients to write between the reads of two servers.
func (w *World) readTime() time.Duration {
	if w.prompt() || w.reads.IntN(30) > 0 {
		return 200*time.Microsecond + time.Duration(w.reads.Int64N(int64(8*time.Millisecond)))
	}
	return time.Duration(w.reads.Int64N(int64(time.Second)))
}

const schema = "shop"

// collation is all that can differ between servers that rewind, whose copies are physical.
var collation = verify.Name{Kind: verify.KindCollation, Name: "default"}

func tableNamed(name string) verify.Name {
	return verify.Name{Kind: verify.KindTable, Schema: schema, Name: name}
}

func (s *Server) hasTable(name verify.Name) bool {
	return name == tableNamed(name.Name) && slices.Contains(s.tableNames(), name.Name)
}

// times are as coarse as a real server's: a start forgets the last write, and a copy makes every
// table new.
func (s *Server) times(table string) verify.Times {
	t := verify.Times{Defined: max(s.placedAt, s.n.w.began.Add(-24*time.Hour).Unix())}
	switch table {
	case ordersTable, countersTable, eventsTable:
		t.Written = s.loggedAt
	case usersTable:
		t.Defined = max(t.Defined, s.alteredAt)
	case importsTable:
		t.Written = s.bypassedAt
	}
	return t
}

func (r tableReader) List(ctx context.Context) (verify.Catalog, error) {
	return query(ctx, r, "list", func() (verify.Catalog, error) {
		catalog := verify.Catalog{Series: "1", Physical: r.s.n.w.plan.Rewinds}
		if r.s.n == r.p.n {
			r.s.damagesListed = r.s.data.damages
		}
		if catalog.Physical {
			catalog.Objects = []verify.Object{{Name: collation, Local: true}}
			return catalog, nil
		}
		for _, name := range r.s.tableNames() {
			rows := int64(len(r.s.data.rowsOf(r.s.disk, name)))
			catalog.Objects = append(catalog.Objects, verify.Object{Name: tableNamed(name),
				Rows: rows, Bytes: 100 * rows, Fragile: name == legacyTable, Times: r.s.times(name)})
		}
		return catalog, nil
	})
}

var keyColumn = verify.Column{Name: "id", Type: "int"}

func (r tableReader) Describe(ctx context.Context, names []verify.Name) ([]verify.Description, error) {
	return query(ctx, r, fmt.Sprint("describe ", names), func() ([]verify.Description, error) {
		out := make([]verify.Description, len(names))
		for i, name := range names {
			if out[i].Exists = name == collation; r.s.hasTable(name) {
				out[i] = r.s.describe(name.Name)
			}
		}
		return out, nil
	})
}

func (s *Server) describe(table string) verify.Description {
	d := verify.Description{Exists: true, Definition: 1, Times: s.times(table),
		Columns: []verify.Column{keyColumn, {Name: "value", Type: "int"}}}
	if table == usersTable {
		for _, c := range s.addedColumns() {
			d.Definition = mix(d.Definition, uint64(c.Write))
			d.Columns = append(d.Columns, verify.Column{Name: c.name(), Type: "int"})
		}
	}
	d.Outline = d.Definition
	return d
}

// mix is a hash of two numbers, with the finalizer of SplitMix64.
func mix(a, b uint64) uint64 {
	x := a*0x9e3779b97f4a7c15 + b + 1
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func boundOf(key int) verify.Bound {
	return verify.Bound{binary.BigEndian.AppendUint64(nil, uint64(key))}
}

func (s *Server) rowsIn(span verify.Span) []tableRow {
	keyOf := func(b verify.Bound) int { return int(binary.BigEndian.Uint64(b[0])) }
	return slices.DeleteFunc(s.data.rowsOf(s.disk, span.Table.Name), func(r tableRow) bool {
		return span.After != nil && r.key <= keyOf(span.After) || span.Through != nil && r.key > keyOf(span.Through)
	})
}

func (r tableReader) Split(ctx context.Context, request verify.SplitRequest) (verify.Split, error) {
	return query(ctx, r, fmt.Sprint("split ", request), func() (split verify.Split, _ error) {
		switch table := request.Span.Table; {
		case !r.s.hasTable(table):
			return verify.Split{Skip: verify.Locked}, nil
		case table.Name == eventsTable:
			return split, nil
		}
		split.Key = []verify.Column{keyColumn}
		rows, step := r.s.rowsIn(request.Span), max(int(request.Rows), 1)
		for n := step; n < len(rows) && len(split.Bounds) < request.Count; n += step {
			split.Bounds = append(split.Bounds, boundOf(rows[n-1].key))
		}
		return split, nil
	})
}

// hashesOf returns a piece's rows, with their hashes for values. It fails if a column is gone.
func (s *Server) hashesOf(piece verify.Piece) (rows []tableRow, ok bool) {
	var salt uint64
	added := s.addedColumns()
	for _, column := range piece.Columns[min(2, len(piece.Columns)):] {
		i := slices.IndexFunc(added, func(c addedColumn) bool { return c.name() == column.Name })
		if i < 0 {
			return nil, false
		}
		salt = mix(salt, added[i].Salt)
	}
	for _, r := range s.rowsIn(piece.Span) {
		hash := uint32(mix(mix(uint64(r.key), r.value), salt))
		if len(piece.Only) == 0 || slices.Contains(piece.Only, lowBits(hash, piece.OnlyBits)) {
			rows = append(rows, tableRow{r.key, uint64(hash)})
		}
	}
	return rows, s.hasTable(piece.Span.Table)
}

func lowBits(hash uint32, bits int) uint32 { return uint32(uint64(hash) & (1<<bits - 1)) }

func (r tableReader) Sum(ctx context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	return query(ctx, r, fmt.Sprint("sum ", pieces[:min(1, len(pieces))]), func() (out []verify.Sums, _ error) {
		r.s.n.w.audit.Summed++
		for _, piece := range pieces {
			rows, ok := r.s.hashesOf(piece)
			if !ok {
				out = append(out, verify.Sums{Skip: verify.Locked})
				continue
			}
			buckets := map[uint32]verify.Sum{}
			for _, row := range rows {
				bucket := lowBits(uint32(row.value), piece.Bits)
				buckets[bucket] = verify.Sum{Rows: buckets[bucket].Rows + 1, Hash: buckets[bucket].Hash + row.value}
			}
			out = append(out, verify.Sums{Buckets: buckets})
		}
		return out, nil
	})
}

func (r tableReader) Locate(ctx context.Context, piece verify.Piece) (verify.Range, error) {
	return query(ctx, r, fmt.Sprint("locate ", piece), func() (verify.Range, error) {
		rows, ok := r.s.hashesOf(piece)
		if !ok || len(rows) == 0 || piece.Span.Table.Name == eventsTable {
			return verify.Range{}, nil
		}
		first, last := rows[0].key, rows[len(rows)-1].key
		return verify.Range{Key: keyColumn.Name, First: strconv.Itoa(first), Last: strconv.Itoa(last)}, nil
	})
}

// Mark names the log's last write beside its length, because another history may be as long.
func (r tableReader) Mark(ctx context.Context) (verify.Mark, error) {
	return query(ctx, r, "mark", func() (verify.Mark, error) {
		s, mark := r.s, verify.Mark{Position: "0 0"}
		if n := len(s.log); n > 0 {
			mark.Position = fmt.Sprint(n, s.log[n-1])
		}
		if s.writable {
			mark.Heartbeat = s.lastHeartbeat().Number
		}
		return mark, nil
	})
}

func (r tableReader) Await(ctx context.Context, position string) (bool, error) {
	var length, last int
	if _, err := fmt.Sscan(position, &length, &last); err != nil {
		return false, err
	}
	hasApplied := func() (bool, error) {
		return length == 0 || length <= r.s.ended && r.s.log[length-1] == last, nil
	}
	for pause := 20 * time.Millisecond; ; pause *= 3 {
		if applied, err := query(ctx, r, "await "+position, hasApplied); applied || err != nil || pause > time.Second {
			return applied, err
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}
