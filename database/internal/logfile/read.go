// Package logfile finds the last transactions in a binary log of MariaDB or MySQL, and saves them as
// a log of their own. It reads files, so the server may be down. It changes no log, and doesn't
// decide which transactions are to go.
package logfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"regexp"

	"github.com/solevip/solevip/database/local"
)

// The layout of a binary log, version 4 (log_event.h in MariaDB's source, binlog_event.h in MySQL's).
const (
	magic          = "\xfebin"
	encryptedMagic = "\xfdbin" // MySQL
	headerSize     = 19        // time 4, type 1, server_id 4, size 4, next position 4, flags 2
	inUse          = 1         // flag of the first event: the server didn't close this log
	readOfEvent    = 1024      // bytes; names and the beginning of a statement are within them

	queryEvent    = 2
	formatEvent   = 15
	loadEvent     = 18 // LOAD DATA, as a statement
	tableMapEvent = 19 // names the table of the rows that follow

	mysqlGTIDEvent = 33
	anonymousEvent = 34
	payloadEvent   = 40 // a compressed transaction
	taggedEvent    = 42

	checkpointEvent      = 161
	mariadbGTIDEvent     = 162
	encryptionEvent      = 164 // all events after it are encrypted
	compressedQueryEvent = 165
)

// RecentBytes is about as much of an encrypted log as a server lists in a second.
const RecentBytes = 8 << 20

// Transaction is the head of one transaction in a log.
type Transaction struct {
	Offset int64
	Time   uint32   // Unix seconds
	Server uint32   // the server_id of the server that wrote it first
	Domain uint32   // MariaDB only
	UUID   [16]byte // MySQL only
	Number uint64   // 0 where MySQL has no plain GTID for it

	// OfUsers says that it may change more than solevip's own tables.
	OfUsers   bool
	Heartbeat bool
}

// Log is what a file says about itself.
type Log struct {
	Path   string
	Server uint32 // the server_id of the server that wrote the file
	InUse  bool   // the server runs, or has crashed
	// AtStart says that the server began it when it started.
	AtStart bool
	// Encrypted says that no transaction could be read.
	Encrypted bool
	// Recent is the offset of an event in MariaDB's encrypted log, such that at least [RecentBytes]
	// follow. It is 0 for a shorter log.
	Recent int64
	// Checkpoint is the name of the oldest log that MariaDB's crash recovery reads.
	Checkpoint string
	head       int64 // where the first transaction begins
}

// Read calls a function for each transaction of a log, also for a last one that a crash tore.
// It has the rights of the data directory's owner.
func Read(data, path string, each func(Log, Transaction)) (Log, error) {
	file, err := local.OwnerOf(data).Open(path)
	if err != nil {
		return Log{}, err
	}
	defer file.Close()
	return read(file, Log{Path: path}, each)
}

// IsEncrypted reports whether a log of MySQL is encrypted.
func IsEncrypted(data, path string) bool {
	file, err := local.OwnerOf(data).Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	log, _ := read(io.LimitReader(file, int64(len(magic))), Log{}, nil)
	return log.Encrypted
}

func read(file io.Reader, log Log, each func(Log, Transaction)) (Log, error) {
	r := bufio.NewReaderSize(file, 1<<16)
	if first, err := r.Peek(len(magic)); string(first) != magic {
		log.Encrypted = string(first) == encryptedMagic
		return log, UnlessEOF(err)
	}
	r.Discard(len(magic))
	var t Transaction
	var nextRecent int64
	for at := int64(len(magic)); ; {
		e, size, err := PeekEvent(r, readOfEvent)
		if t.Offset != 0 && (err != nil || e.beginsTransaction()) {
			each(log, t)
		}
		switch {
		case err != nil:
			return log, UnlessEOF(err)
		case log.Encrypted: // only the sizes of events are plain
			if at-nextRecent >= RecentBytes {
				log.Recent, nextRecent = nextRecent, at
			}
		case e.kind() == formatEvent && at == int64(len(magic)):
			log.Server, log.InUse = e.uint32(5), e[17]&inUse != 0
			log.AtStart = e.uint32(headerSize+2+50) != 0 // a time, after the versions of the format and the server
		case e.kind() == encryptionEvent:
			log.Encrypted, t = true, Transaction{}
		case e.kind() == checkpointEvent:
			log.Checkpoint = string(e.part(headerSize+4, int(e.uint32(headerSize))))
		case e.beginsTransaction():
			if t = e.Transaction(at); log.head == 0 {
				log.head = at
			}
		default:
			t.add(e)
		}
		if _, err := r.Discard(size); UnlessEOF(err) != nil {
			return log, err
		}
		at += int64(size)
	}
}

// UnlessEOF drops the error for the end of a log.
func UnlessEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// Event is the beginning of an event, with at least its header.
type Event []byte

// PeekEvent returns io.EOF at the end of the log, and where no event follows.
func PeekEvent(r *bufio.Reader, limit int) (e Event, size int, err error) {
	if e, err = r.Peek(headerSize); err != nil {
		return nil, 0, err
	}
	if size = int(e.uint32(9)); size < headerSize {
		return nil, 0, io.EOF
	}
	e, err = r.Peek(min(size, limit))
	return e, size, err
}

func (e Event) kind() byte { return e[4] }

// part returns so many bytes from an offset, or fewer where the event ends.
func (e Event) part(at, length int) []byte {
	rest := e[min(at, len(e)):]
	return rest[:max(0, min(length, len(rest)))]
}

func (e Event) number(at, length int) uint64 {
	var b [8]byte
	copy(b[:], e.part(at, length))
	return binary.LittleEndian.Uint64(b[:])
}

func (e Event) uint32(at int) uint32 { return uint32(e.number(at, 4)) }

func (e Event) beginsTransaction() bool {
	k := e.kind()
	return k == mariadbGTIDEvent || k == mysqlGTIDEvent || k == anonymousEvent || k == taggedEvent
}

// Statement is the text of a query event. Before it come: thread 4, duration 4, schema's length 1,
// error 2, status's length 2, status, schema, 0.
func (e Event) Statement() []byte {
	return e.part(headerSize+13+int(e.number(headerSize+11, 2)+e.number(headerSize+8, 1))+1, len(e))
}

// Transaction reads the header of the event at an offset, and its GTID if it has one.
func (e Event) Transaction(at int64) Transaction {
	t := Transaction{Offset: at, Time: e.uint32(0), Server: e.uint32(5)}
	switch e.kind() {
	case mariadbGTIDEvent: // number 8, domain 4
		t.Number, t.Domain = e.number(headerSize, 8), e.uint32(headerSize+8)
	case mysqlGTIDEvent: // flags 1, UUID 16, number 8
		copy(t.UUID[:], e.part(headerSize+1, 16))
		t.Number = e.number(headerSize+17, 8)
	}
	return t
}

// These match solevip's own writes. A statement may be followed by 4 bytes of checksum.
var (
	ownTable     = regexp.MustCompile(`^\x07solevip\x00(?s:.)(heartbeat|marker|event)\x00`)
	ownStatement = regexp.MustCompile(`^(?:INSERT INTO|DELETE FROM|CREATE TABLE IF NOT EXISTS) solevip\.(heartbeat|marker|event) `)
	framing      = regexp.MustCompile(`^(?:BEGIN|COMMIT|CREATE DATABASE IF NOT EXISTS solevip)(?s:.{0,4})$`)
)

// add notes what an event changes.
func (t *Transaction) add(e Event) {
	var own [][]byte
	switch e.kind() {
	case tableMapEvent: // table's number 6, flags 2, then schema and table, each between its length and a 0
		if !t.OfUsers {
			own = ownTable.FindSubmatch(e.part(headerSize+8, readOfEvent))
		}
	case queryEvent:
		text := e.Statement()
		if t.OfUsers || framing.Match(text) {
			return
		}
		own = ownStatement.FindSubmatch(text)
	case loadEvent, payloadEvent, compressedQueryEvent:
	default:
		return
	}
	t.OfUsers = t.OfUsers || own == nil
	t.Heartbeat = t.Heartbeat || own != nil && bytes.Equal(own[1], []byte("heartbeat"))
}
