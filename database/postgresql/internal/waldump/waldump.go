// Package waldump finds the committed transactions in the output of pg_waldump. It does not run
// that program, and does not decide whether the transactions may be discarded.
package waldump

import (
	"bufio"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// Tail is the part of this server's WAL after the position where it diverged from the primary's.
type Tail struct {
	From, To wal.LSN
	Known    bool // From is known, and all records after it were read
	// Commits are the transactions committed in the tail. Those that changed none of the
	// clients' data, such as heartbeats, are left out.
	Commits []Transaction
	// AfterRestart says that the server was restarted in the tail, and committed afterwards.
	// Clients may have seen such commits succeed.
	AfterRestart bool
	// Unmanaged says that the last commits follow a start of the server, and that no heartbeat does. So
	// the server took writes without solevip.
	Unmanaged bool
}

// Read collects the commits after t.From from the output of pg_waldump. The table heartbeat is
// solevip's own sequence.
func (t *Tail) Read(from io.Reader, heartbeat Table) error {
	r := reader{tail: t, heartbeat: heartbeat, open: map[string]*Transaction{}}
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<30) // a logical message is printed in full
	for lines.Scan() {
		r.take(parseRecord(lines.Text()))
	}
	return lines.Err()
}

// Whole reports whether all records of all commits were read.
func (t *Tail) Whole() bool {
	return !slices.ContainsFunc(t.Commits, func(tx Transaction) bool { return !tx.whole })
}

// First returns the position of the earliest record of the tail and of its commits.
func (t *Tail) First() wal.LSN {
	at := t.From
	for _, tx := range t.Commits {
		at = min(at, tx.first)
	}
	return at
}

// Transaction is one transaction with its subtransactions, as the WAL shows it.
type Transaction struct {
	first   wal.LSN // its first record that was read
	whole   bool    // it has no earlier record
	changes bool    // it changes clients' data
	ours    bool    // it is a heartbeat, or one of solevip's markers
	Writes  []Write
}

// matters reports whether a client could miss the transaction. A transaction that was read only in
// part matters.
func (tx *Transaction) matters() bool {
	if tx.ours { // the first heartbeat also creates and describes its sequence
		return slices.ContainsFunc(tx.Writes, func(w Write) bool { return !w.IsCatalog() })
	}
	return tx.changes || !tx.whole
}

// Write is a change to a block of a table.
type Write struct {
	Table
	Block   string
	XID     string
	Deleted string // the number of the row in its block, if it was deleted
}

// Table identifies a table by the OIDs of its tablespace and database, and by its file node.
type Table struct{ Space, Database, File string }

// IsCatalog reports whether the table is a system catalog that was never rewritten.
func (t Table) IsCatalog() bool {
	const firstUserID = 16384
	n, _ := strconv.Atoi(t.File)
	return n < firstUserID
}

// isStatistics reports whether the table is pg_statistic, pg_statistic_ext_data, or one of their
// TOAST tables. Autovacuum commits to them even on an idle server.
func (t Table) isStatistics() bool {
	return slices.Contains([]string{"2619", "2840", "3429", "3430"}, t.File)
}

// record is a line such as "rmgr: Heap len (rec/tot): 54/150, tx: 735, lsn: 0/1500028, prev
// 0/1500000, desc: INSERT off 1, blkref #0: rel 1663/5/16384 blk 0".
type record struct {
	manager, kind string // Heap, INSERT
	xid           string
	at            wal.LSN
	desc          string
}

func parseRecord(line string) record {
	r := record{manager: WordAfter(line, "rmgr:"), xid: WordAfter(line, "tx:")}
	r.kind, _, _ = strings.Cut(WordAfter(line, "desc:"), "+")
	r.at, _ = wal.ParseLSN(WordAfter(line, "lsn:"))
	_, r.desc, _ = strings.Cut(line, "desc: ")
	return r
}

// WordAfter returns the word that follows a label, or "".
func WordAfter(text, label string) string {
	_, rest, _ := strings.Cut(text, label)
	rest = strings.TrimLeft(rest, ": ")
	if end := strings.IndexAny(rest, " ,;:"); end >= 0 {
		rest = rest[:end]
	}
	return strings.Clone(rest)
}

// write returns the record as a change to a table's rows, if it is one.
func (r record) write() (w Write, is bool) {
	parts := strings.Split(WordAfter(r.desc, ": rel "), "/")
	if !strings.HasPrefix(r.manager, "Heap") || len(parts) != 3 || !slices.Contains([]string{"INSERT", "MULTI_INSERT", "UPDATE", "HOT_UPDATE", "DELETE"}, r.kind) {
		return w, false
	}
	w = Write{Table: Table{parts[0], parts[1], parts[2]}, Block: WordAfter(r.desc, " blk "), XID: r.xid}
	if r.kind == "DELETE" {
		w.Deleted = WordAfter(r.desc, " off")
	}
	return w, true
}

// incidental are the resource managers whose records change no data unless a write to a table comes
// with them.
var incidental = strings.Fields("XLOG Transaction Storage CLOG MultiXact Standby Heap Heap2 Btree CommitTs")

// reader follows the open transactions through the WAL.
type reader struct {
	tail      *Tail
	heartbeat Table
	open      map[string]*Transaction
	// floor is a transaction ID, or 0 while none is known. That transaction and all later ones
	// began within the records that were read.
	floor     uint32
	started   bool // a server start was read, so all later transactions are read whole
	restarted bool // that start lies in the tail
	managed   bool // a heartbeat has followed the last start
}

func (r *reader) take(rec record) {
	switch {
	case rec.manager == "XLOG" && (rec.kind == "CHECKPOINT_SHUTDOWN" || rec.kind == "END_OF_RECOVERY"):
		r.started, r.managed, r.restarted = true, false, r.restarted || rec.at >= r.tail.From
	case rec.kind == "RUNNING_XACTS":
		r.began(WordAfter(rec.desc, "nextXid"))
	case rec.manager == "Transaction":
		r.end(rec)
	case rec.xid != "0":
		r.change(rec)
	}
}

func (r *reader) began(xid string) {
	if id, err := strconv.ParseUint(xid, 10, 32); err == nil && r.floor == 0 {
		r.floor = uint32(id)
	}
}

func (r *reader) transaction(xid string, at wal.LSN) *Transaction {
	if r.open[xid] == nil {
		id, _ := strconv.ParseUint(xid, 10, 32)
		r.open[xid] = &Transaction{first: at, whole: r.started || r.floor != 0 && int32(uint32(id)-r.floor) >= 0} // ids wrap around
	}
	return r.open[xid]
}

func (r *reader) change(rec record) {
	tx := r.transaction(rec.xid, rec.at)
	w, writes := rec.write()
	switch {
	case rec.manager == "Sequence" && strings.HasSuffix(WordAfter(rec.desc, ": rel "), "/"+r.heartbeat.Database+"/"+r.heartbeat.File):
		r.began(rec.xid)
		tx.ours = true
	case writes && w.isStatistics():
	case writes:
		tx.changes = true
		if last := len(tx.Writes) - 1; last < 0 || tx.Writes[last] != w {
			tx.Writes = append(tx.Writes, w)
		}
	case rec.manager == "LogicalMessage" && WordAfter(rec.desc, "prefix") == `"solevip"`:
		tx.ours = true
	case !slices.Contains(incidental, rec.manager):
		tx.changes = true
	}
}

// end handles a record that may end a transaction. A prepared transaction counts as committed.
func (r *reader) end(rec record) {
	xid := rec.xid
	switch rec.kind {
	case "ABORT":
		delete(r.open, xid)
		return
	case "COMMIT_PREPARED":
		xid = WordAfter(rec.desc, rec.kind)
	case "COMMIT", "PREPARE":
	default:
		return
	}
	tx := r.transaction(xid, rec.at)
	_, subs, _ := strings.Cut(rec.desc, "subxacts:")
	subs, _, _ = strings.Cut(subs, ";")
	for sub := range strings.FieldsSeq(subs) {
		if part := r.open[sub]; part != nil {
			tx.first, tx.changes, tx.Writes = min(tx.first, part.first), tx.changes || part.changes, append(tx.Writes, part.Writes...)
			delete(r.open, sub)
		}
	}
	if rec.kind != "PREPARE" {
		delete(r.open, xid)
	}
	switch {
	case tx.ours:
		r.managed, r.tail.Unmanaged = true, false
	case r.started && !r.managed && tx.matters():
		r.tail.Unmanaged = true
	}
	if rec.at >= r.tail.From && (rec.kind != "COMMIT" || tx.matters()) {
		r.tail.Commits, r.tail.AfterRestart = append(r.tail.Commits, *tx), r.tail.AfterRestart || r.restarted
	}
}
