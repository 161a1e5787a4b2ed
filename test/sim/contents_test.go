package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The tables of a simulated server. Their rows follow from its log, and from what has changed them
// behind the log's back.

const (
	ordersTable   = "orders"   // a row for each write
	countersTable = "counters" // one row counts the writes, one toggles, and one comes and goes
	eventsTable   = "events"   // every seventh write, without a key
	usersTable    = "users"    // migrations alter it
	importsTable  = "imports"  // administrators write to it with the log turned off
	archiveTable  = "archive"  // nobody writes to it
	legacyTable   = "legacy"   // nobody writes to it, and a crash can damage it
)

var usualTables = []string{archiveTable, countersTable, eventsTable, importsTable, legacyTable, ordersTable, usersTable}

// quietRows is how many rows the tables begin with that clients don't write to.
const quietRows = 40

// contents is the part of a disk that the log doesn't determine. It travels with a copy.
type contents struct {
	Changes []change
	Columns []addedColumn
}

// change is a write that no log has. A value of 0 deletes the row.
type change struct {
	Table string
	Key   int
	Value uint64
	Cause changeCause
	On    string // the server that it happened to
	Event int    // its index in [Data.hints], unless it is damage
}

type changeCause int

const (
	bypassed changeCause = iota + 1 // a session had turned the log off
	damaged                         // silently
)

// addedColumn is what an ALTER of users has done on one server.
type addedColumn struct {
	Write, Index int    // its id, and its place in the log
	Salt         uint64 // decides its values; 0 if they are the same on every server
	Event        int    // the index in [Data.hints] of the statement on the primary
}

func (c addedColumn) name() string { return fmt.Sprint("added", c.Write) }

// clipped can be appended to without changing the original.
func (c contents) clipped() contents { return contents{slices.Clip(c.Changes), slices.Clip(c.Columns)} }

// addedColumns leaves out those whose ALTER hasn't ended, or was taken back.
func (k disk) addedColumns() []addedColumn {
	return slices.DeleteFunc(slices.Clone(k.Columns), func(c addedColumn) bool {
		return c.Index >= k.ended || k.log[c.Index] != c.Write
	})
}

// tableNames includes the tables that were created without being logged.
func (k disk) tableNames() []string {
	names := slices.Clone(usualTables)
	for i := range k.tables {
		names = append(names, fmt.Sprint("loaded", i+1))
	}
	return names
}

type tableRow struct {
	key   int
	value uint64
}

// rowsOf returns a table's committed rows, by key.
func (d *Data) rowsOf(k disk, table string) (rows []tableRow) {
	switch table {
	case ordersTable, eventsTable:
		for id, has := range d.rows(k.backup()) {
			if has && !d.isHeartbeat(id) && (table == ordersTable || id%7 == 0) {
				rows = append(rows, tableRow{id, 1})
			}
		}
	case countersTable:
		n := uint64(len(slices.DeleteFunc(slices.Clone(k.log[:k.ended]), d.isHeartbeat)))
		rows = []tableRow{{1, n}, {2, n % 2}, {3, 1}}[:2+n/2%2]
	default:
		for key := range quietRows {
			rows = append(rows, tableRow{key + 1, 1})
		}
	}
	for _, c := range k.Changes {
		if c.Table != table {
			continue
		}
		rows = slices.DeleteFunc(rows, func(r tableRow) bool { return r.key == c.Key })
		if c.Value != 0 {
			rows = append(rows, tableRow{c.Key, c.Value})
		}
	}
	slices.SortFunc(rows, func(a, b tableRow) int { return cmp.Compare(a.key, b.key) })
	return rows
}

func (d *Data) isHeartbeat(id int) bool { return d.heartbeats[id].Number != 0 }

// execute does what the writes that are about to enter the log do besides adding their rows.
func (s *Server) execute(ids ...int) {
	for i, id := range ids {
		if !s.data.isHeartbeat(id) {
			s.loggedAt = s.clock().Unix()
		}
		event, alters := s.data.alters[id]
		if !alters {
			continue
		}
		column := addedColumn{Write: id, Index: len(s.log) + i, Event: event}
		if s.data.hints[event].differs {
			column.Salt = s.n.w.reads.Uint64() | 1
		}
		earlier := func(c addedColumn) bool { return c.Write == id } // it was taken back, and came again
		s.Columns = append(slices.DeleteFunc(slices.Clone(s.Columns), earlier), column)
		s.alteredAt = s.clock().Unix()
		s.counted.alters++
	}
}

// clock is the server's. No two servers agree on it.
func (s *Server) clock() time.Time {
	return s.n.w.began.Add(s.n.w.now + time.Duration(s.n.index*5%3)*time.Hour)
}
