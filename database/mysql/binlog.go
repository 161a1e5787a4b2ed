package mysql

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"uuid"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// The layout of a binary log, version 4 (binlog_event.h and control_events.h in MySQL's source).
// Only the headers of events, their GTIDs, and the beginnings of statements and table names are
// read.
const (
	logMagic   = "\xfebin" // an encrypted log has another one
	headerSize = 19        // time 4, type 1, server_id 4, size 4, next position 4, flags 2
	createdAt  = 52        // in the first event, after two versions: 4 bytes, zero unless a start of the server began the log
	inUse      = 1         // flag of the first event: the server didn't close this log

	beginEvent     = 0 // our own name for the statement BEGIN
	queryEvent     = 2
	stopEvent      = 3
	rotateEvent    = 4
	formatEvent    = 15
	xidEvent       = 16 // the commit of an InnoDB transaction
	tableEvent     = 19 // names the table of the rows that follow
	commentEvent   = 29 // the statement of those rows
	updateEvent    = 31
	gtidEvent      = 33
	anonymousEvent = 34
	previousEvent  = 35 // the GTIDs of all earlier logs
	prepareEvent   = 38 // XA PREPARE
	payloadEvent   = 40 // a compressed InnoDB transaction, with its commit
	taggedEvent    = 42
)

// tail is the end of a binary log that can be cut off. The zero value is none.
type tail struct {
	head         int64 // where the log's first transaction begins
	from         int64 // where the tail does
	transactions int
}

// findTail finds one server's transactions after the number last, at the end of a log that a crash
// left open. It finds none unless all are InnoDB transactions: other changes would stay in the data
// unnoticed once their GTID is gone. The tail begins with the first one that isn't harmless. An
// earlier heartbeat stays, because InnoDB may have committed it.
//
// The standby has a transaction of each run in which commits waited for it. So if a log began at a
// server start and has none of those, somebody else made the server writable in that run.
func findTail(log io.Reader, uuid uuid.UUID, last uint64) (tail, error) {
	r := bufio.NewReaderSize(log, 1<<16)
	first, err := r.Peek(len(logMagic) + headerSize)
	if err != nil {
		return tail{}, logfile.UnlessEOF(err)
	}
	if e, plain := bytes.CutPrefix(first, []byte(logMagic)); !plain || e[4] != formatEvent || e[17]&inUse == 0 {
		return tail{}, nil
	}
	r.Discard(len(logMagic))
	unmanaged := beganWithStart(r)
	var t tail
	var current int64 // where the transaction under way begins, if it is one after last
	var previous byte // the type of the last whole event
	for at := int64(len(logMagic)); ; {
		e, err := readEvent(r)
		if err != nil {
			// A transaction that the crash tore was never committed. One that ends with a statement
			// may be whole: DDL, XA, or a change of a MyISAM table.
			if previous == queryEvent || previous == rotateEvent || previous == prepareEvent || t.from == 0 || unmanaged || logfile.UnlessEOF(err) != nil {
				return tail{}, logfile.UnlessEOF(err)
			}
			return t, nil
		}
		if e.begins() {
			errant := e.kind == gtidEvent && e.uuid == uuid && e.number > last
			committed := previous == xidEvent || previous == payloadEvent
			if t.from != 0 && !(errant && committed) {
				return tail{}, nil
			}
			t.head, current, unmanaged = cmp.Or(t.head, at), 0, unmanaged && errant
			if errant {
				current = at
			}
		}
		if current != 0 && (t.from != 0 || !e.harmless) {
			t.from, t.transactions, current = cmp.Or(t.from, current), t.transactions+1, 0
		}
		at, previous = at+e.size, e.kind
	}
}

// beganWithStart reports whether the server created the log when it started.
func beganWithStart(r *bufio.Reader) bool {
	const end = headerSize + createdAt + 4
	b, err := r.Peek(end)
	return err == nil && binary.LittleEndian.Uint32(b[9:]) >= end && binary.LittleEndian.Uint32(b[end-4:]) != 0
}

type event struct {
	kind   byte
	size   int64
	uuid   uuid.UUID // of a gtidEvent
	number uint64
	server uint32 // the server_id of the server that committed it first
	// harmless says that it changes no client's data, and that later transactions apply with or
	// without it.
	harmless bool
}

// begins reports whether it is the first event of a transaction.
func (e event) begins() bool {
	return e.kind == gtidEvent || e.kind == anonymousEvent || e.kind == taggedEvent
}

// origin is the UUID of a gtidEvent as text.
func (e event) origin() string { return e.uuid.String() }

func (e event) gtid() string { return fmt.Sprintf("%s:%d", e.origin(), e.number) }

// readEvent returns io.EOF at the end of the log, and for a torn event.
func readEvent(r *bufio.Reader) (e event, err error) {
	start, size, err := logfile.PeekEvent(r, 2048)
	if err != nil {
		return e, err
	}
	head := start.Transaction(0)
	e = event{kind: start[4], size: int64(size), uuid: head.UUID, number: head.Number, server: head.Server}
	if e.kind == queryEvent && e.size < 1024 && isBegin(start) {
		e.kind = beginEvent
	}
	e.harmless = isHarmless(e.kind, start)
	_, err = r.Discard(size)
	return e, err
}

// isBegin tests the end of a query event: the schema's terminator, the text, perhaps a checksum.
func isBegin(event []byte) bool {
	begin := []byte("\x00BEGIN")
	return bytes.HasSuffix(event, begin) || bytes.HasSuffix(event[:max(0, len(event)-4)], begin)
}

// harmlessStatement matches the statements that change no client's data. COMMIT ends an empty
// transaction.
var harmlessStatement = regexp.MustCompile(`^(?i:\s*(FLUSH|ANALYZE|OPTIMIZE)\s|COMMIT)|^` + regexp.QuoteMeta(mysqlbase.HeartbeatWrite) + "|" + mysqlbase.MemoryEmptied)

// heartbeatTable is how a tableEvent names that table, after 8 bytes of number and flags.
const heartbeatTable = "\x07solevip\x00\x09heartbeat\x00"

// isHarmless judges an event by its first bytes. The insert of the very first heartbeat isn't
// harmless, because another primary would insert that row again.
func isHarmless(kind byte, start logfile.Event) bool {
	body := start[min(len(start), headerSize):]
	switch kind {
	case beginEvent, gtidEvent, xidEvent, commentEvent, updateEvent, rotateEvent, stopEvent, formatEvent, previousEvent:
		return true
	case tableEvent:
		return len(body) > 8 && bytes.HasPrefix(body[8:], []byte(heartbeatTable))
	case queryEvent:
		return harmlessStatement.Match(start.Statement())
	}
	return false
}
