package postgresql

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tail is what this server's log has behind the place where it and the writer's parted.
type tail struct {
	from, to lsn
	known    bool // from is, and all behind it was read
	// commits are the transactions that it committed there. Those that changed nothing of the
	// clients' data, such as heartbeats, are left out.
	commits []transaction
	// again says that it committed something after it had been started anew: nobody knows who was
	// told of that.
	again bool
}

// transaction is what the log shows of one, with its subtransactions.
type transaction struct {
	first   lsn  // its first record that was read
	whole   bool // it has no earlier one
	changes bool // something of the clients'
	ours    bool // it is a heartbeat, or one of solevip's markers
	writes  []write
}

// write is a change to a block of a table.
type write struct {
	table
	block   string
	xid     string
	deleted string // the number of the row in its block, if it was deleted
}

type table struct{ space, database, file string }

// catalog reports whether the table is one of the server's, and was never rewritten.
func (t table) catalog() bool {
	const firstUserID = 16384
	n, _ := strconv.Atoi(t.file)
	return n < firstUserID
}

// statistics reports whether the table is pg_statistic or pg_statistic_ext_data, or has their long
// values. Autovacuum commits to them on an idle server, too.
func (t table) statistics() bool {
	return slices.Contains([]string{"2619", "2840", "3429", "3430"}, t.file)
}

// lookBackTime bounds the search for the first records of a tail's transactions.
const lookBackTime = 10 * time.Second

// readTail reads the log behind a place. A transaction that was committed there may have written
// its rows earlier, so it goes back until it has all of each, or the log has no more.
func (l logs) readTail(ctx context.Context, from lsn) (*tail, error) {
	r, err := l.here.row(ctx, `SELECT oid, pg_relation_filenode(to_regclass('`+heartbeatRow+`')) AS file FROM pg_database WHERE datname = current_database()`)
	if err != nil {
		return nil, err
	}
	heartbeat := table{database: r["oid"], file: r["file"]}
	start := l.start(from - 1)
	t, err := l.list(ctx, start, from, heartbeat)
	if errors.Is(err, errUnreadable) { // it may have applied another server's records from an archive
		l.s.o.Log.Warn("the commits that the writer lacks can't be listed", "err", err)
		return &tail{to: l.end}, nil
	} else if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookBackTime)
	defer cancel()
	for step := 1; !t.whole(); step *= 2 {
		earlier := l.back(start, step)
		if earlier == start {
			break
		}
		more, err := l.list(ctx, earlier, from, heartbeat)
		if err != nil {
			break // the rows that it has found stand, and it says that there may be more
		}
		t, start = more, earlier
	}
	return t, nil
}

// back goes back by some files, as far as this server has them.
func (l logs) back(start lsn, files int) lsn {
	for ; files > 0 && start > 0; files, start = files-1, start-l.segment {
		if _, err := os.Stat(l.s.walFile(l.name(l.own, start-1))); err != nil {
			break
		}
	}
	return start
}

func (t *tail) whole() bool {
	return !slices.ContainsFunc(t.commits, func(tx transaction) bool { return !tx.whole })
}

// first is the earliest record of the tail and its commits.
func (t *tail) first() lsn {
	at := t.from
	for _, tx := range t.commits {
		at = min(at, tx.first)
	}
	return at
}

// list reads the log from start, and collects the commits behind from.
func (l logs) list(ctx context.Context, start, from lsn, heartbeat table) (*tail, error) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		done <- l.dump(ctx, start, w)
		w.Close()
	}()
	t := &tail{from: from, to: l.end, known: true}
	err := t.read(r, heartbeat)
	io.Copy(io.Discard, r)
	return t, errors.Join(err, <-done)
}

// read collects the commits from the output of pg_waldump.
func (t *tail) read(from io.Reader, heartbeat table) error {
	r := reader{tail: t, heartbeat: heartbeat, open: map[string]*transaction{}}
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<30) // a logical message is printed in full
	for lines.Scan() {
		r.take(parseRecord(lines.Text()))
	}
	return lines.Err()
}

// record is a line such as "rmgr: Heap len (rec/tot): 54/150, tx: 735, lsn: 0/1500028, prev
// 0/1500000, desc: INSERT off 1, blkref #0: rel 1663/5/16384 blk 0".
type record struct {
	manager, kind string // Heap, INSERT
	xid           string
	at            lsn
	desc          string
}

func parseRecord(line string) record {
	r := record{manager: wordAfter(line, "rmgr:"), xid: wordAfter(line, "tx:")}
	r.kind, _, _ = strings.Cut(wordAfter(line, "desc:"), "+")
	r.at, _ = parseLSN(wordAfter(line, "lsn:"))
	_, r.desc, _ = strings.Cut(line, "desc: ")
	return r
}

// wordAfter is the word that follows a label, or "".
func wordAfter(text, label string) string {
	_, rest, _ := strings.Cut(text, label)
	rest = strings.TrimLeft(rest, ": ")
	if end := strings.IndexAny(rest, " ,;:"); end >= 0 {
		rest = rest[:end]
	}
	return strings.Clone(rest)
}

// write is the change to a table's rows that the record is, if it is one.
func (r record) write() (w write, is bool) {
	parts := strings.Split(wordAfter(r.desc, ": rel "), "/")
	if !strings.HasPrefix(r.manager, "Heap") || len(parts) != 3 || !slices.Contains([]string{"INSERT", "MULTI_INSERT", "UPDATE", "HOT_UPDATE", "DELETE"}, r.kind) {
		return w, false
	}
	w = write{table: table{parts[0], parts[1], parts[2]}, block: wordAfter(r.desc, " blk "), xid: r.xid}
	if r.kind == "DELETE" {
		w.deleted = wordAfter(r.desc, " off")
	}
	return w, true
}

// incidental are the kinds of records that change no data unless a write to a table comes with them.
var incidental = strings.Fields("XLOG Transaction Storage CLOG MultiXact Standby Heap Heap2 Btree CommitTs")

// reader follows the transactions through a log.
type reader struct {
	tail      *tail
	heartbeat table
	open      map[string]*transaction
	// floor is the id of a transaction that began in what was read, as did all later ones; 0: none yet.
	floor     uint32
	anew      bool // the server was started in what was read, so all transactions began there
	restarted bool // and that was in the tail
}

func (r *reader) take(rec record) {
	switch {
	case rec.manager == "XLOG" && (rec.kind == "CHECKPOINT_SHUTDOWN" || rec.kind == "END_OF_RECOVERY"):
		r.anew, r.restarted = true, r.restarted || rec.at >= r.tail.from
	case rec.kind == "RUNNING_XACTS":
		r.began(wordAfter(rec.desc, "nextXid"))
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

func (r *reader) transaction(xid string, at lsn) *transaction {
	if r.open[xid] == nil {
		id, _ := strconv.ParseUint(xid, 10, 32)
		r.open[xid] = &transaction{first: at, whole: r.anew || r.floor != 0 && int32(uint32(id)-r.floor) >= 0} // ids wrap around
	}
	return r.open[xid]
}

func (r *reader) change(rec record) {
	tx := r.transaction(rec.xid, rec.at)
	w, writes := rec.write()
	switch {
	case rec.manager == "Sequence" && strings.HasSuffix(wordAfter(rec.desc, ": rel "), "/"+r.heartbeat.database+"/"+r.heartbeat.file):
		r.began(rec.xid)
		tx.ours = true
	case writes && w.statistics():
	case writes:
		tx.changes = true
		if last := len(tx.writes) - 1; last < 0 || tx.writes[last] != w {
			tx.writes = append(tx.writes, w)
		}
	case rec.manager == "LogicalMessage" && wordAfter(rec.desc, "prefix") == `"solevip"`:
		tx.ours = true
	case !slices.Contains(incidental, rec.manager):
		tx.changes = true
	}
}

// end takes a record that may end a transaction. A prepared one counts as committed.
func (r *reader) end(rec record) {
	xid := rec.xid
	switch rec.kind {
	case "ABORT":
		delete(r.open, xid)
		return
	case "COMMIT_PREPARED":
		xid = wordAfter(rec.desc, rec.kind)
	case "COMMIT", "PREPARE":
	default:
		return
	}
	tx := r.transaction(xid, rec.at)
	_, subs, _ := strings.Cut(rec.desc, "subxacts:")
	subs, _, _ = strings.Cut(subs, ";")
	for sub := range strings.FieldsSeq(subs) {
		if part := r.open[sub]; part != nil {
			tx.first, tx.changes, tx.writes = min(tx.first, part.first), tx.changes || part.changes, append(tx.writes, part.writes...)
			delete(r.open, sub)
		}
	}
	if rec.kind != "PREPARE" {
		delete(r.open, xid)
	}
	if rec.at >= r.tail.from && (rec.kind != "COMMIT" || tx.matters()) {
		r.tail.commits, r.tail.again = append(r.tail.commits, *tx), r.tail.again || r.restarted
	}
}

// matters reports whether a client could miss the transaction. What wasn't read counts as yes.
func (tx *transaction) matters() bool {
	if tx.ours { // the first heartbeat also creates and describes its sequence
		return slices.ContainsFunc(tx.writes, func(w write) bool { return !w.catalog() })
	}
	return tx.changes || !tx.whole
}
