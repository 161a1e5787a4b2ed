package logfile

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/solevip/solevip/database/local"
)

// More of the layout, for MariaDB's relay logs.
const (
	stopEvent    = 3
	rotateEvent  = 4
	xidEvent     = 16
	prepareEvent = 38 // XA PREPARE

	standaloneFlag = 1 // of a GTID event: the transaction is one statement, and has no COMMIT
	checksumSize   = 4
)

// Mark is what an event means for the boundaries of transactions.
type Mark int

// The marks.
const (
	Other           Mark = iota
	Begin                // of a transaction that ends with Commit
	BeginStandalone      // of a transaction that ends with its first Statement
	Statement
	Commit
	EndOfFile // the server closed the file
)

// Received is a transaction that a MariaDB relay log has from its beginning to its end.
type Received struct {
	Transaction
	Path string
	// LastPath and LastOffset locate its last event. A transaction may span files.
	LastPath   string
	LastOffset int64
	// AfterBreak says that something may be missing between the previous transaction and this one.
	AfterBreak bool
}

// Lister reports the events of an encrypted log, which only the server can read. Each transaction
// has its offset, and for a beginning also its GTID.
type Lister func(path string, each func(Mark, Transaction)) error

// ReadRelay calls a function for each complete transaction in MariaDB's relay logs. It goes on
// after a torn or missing file. It has the rights of the data directory's owner.
func ReadRelay(ctx context.Context, data string, paths []string, encrypted Lister, each func(Received)) error {
	r := relayReader{each: each, broken: true}
	for _, path := range paths {
		r.path, r.closed = path, false
		if err := readFile(ctx, data, path, encrypted, r.add); err != nil {
			return err
		}
		if !r.closed {
			r.open, r.broken = Other, true
		}
	}
	return nil
}

// ReadRelayEnd calls a function for each transaction, complete or not, of the newest relay log in
// which one begins.
func ReadRelayEnd(ctx context.Context, data string, paths []string, encrypted Lister, each func(Transaction)) error {
	for _, path := range slices.Backward(paths) {
		found := false
		err := readFile(ctx, data, path, encrypted, func(m Mark, t Transaction) {
			if m == Begin || m == BeginStandalone {
				found = true
				each(t)
			}
		})
		if err != nil || found {
			return err
		}
	}
	return nil
}

// readFile treats a missing relay log as an empty one.
func readFile(ctx context.Context, data, path string, encrypted Lister, each func(Mark, Transaction)) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err := readMarks(data, path, each)
	if errors.Is(err, errEncrypted) {
		return encrypted(path, each)
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// relayReader assembles transactions from events.
type relayReader struct {
	each    func(Received)
	path    string
	current Received
	open    Mark // how the current transaction began; Other between transactions
	closed  bool // the last event ends the file
	broken  bool
}

func (r *relayReader) add(m Mark, t Transaction) {
	r.closed = m == EndOfFile
	switch {
	case m == Begin || m == BeginStandalone:
		r.broken = r.broken || r.open != Other
		r.open, r.current = m, Received{Transaction: t, Path: r.path, AfterBreak: r.broken}
	case m == Commit && r.open != Other, m == Statement && r.open == BeginStandalone:
		r.current.LastPath, r.current.LastOffset = r.path, t.Offset
		r.open, r.broken = Other, false
		r.each(r.current)
	}
}

var errEncrypted = errors.New("the log is encrypted")

// readMarks ends at the first event that the file doesn't have in full.
func readMarks(data, path string, each func(Mark, Transaction)) error {
	file, err := local.OwnerOf(data).Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return marksIn(file, each)
}

func marksIn(file io.Reader, each func(Mark, Transaction)) error {
	r := bufio.NewReaderSize(file, 1<<16)
	if first, err := r.Peek(len(magic)); string(first) != magic {
		return UnlessEOF(err)
	}
	r.Discard(len(magic))
	for at := int64(len(magic)); ; {
		e, size, err := PeekEvent(r, readOfEvent)
		if err != nil {
			return UnlessEOF(err)
		}
		if e.kind() == encryptionEvent {
			return errEncrypted
		}
		m, t := e.mark(), e.Transaction(at)
		if _, err := r.Discard(size); err != nil {
			return UnlessEOF(err)
		}
		each(m, t)
		at += int64(size)
	}
}

func (e Event) mark() Mark {
	switch e.kind() {
	case mariadbGTIDEvent: // number 8, domain 4, flags 1
		if e.number(headerSize+12, 1)&standaloneFlag != 0 {
			return BeginStandalone
		}
		return Begin
	case xidEvent, prepareEvent:
		return Commit
	case queryEvent:
		if e.isStatement("COMMIT") || e.isStatement("ROLLBACK") {
			return Commit
		}
		return Statement
	case compressedQueryEvent:
		return Statement
	case stopEvent, rotateEvent:
		return EndOfFile
	}
	return Other
}

func (e Event) isStatement(text string) bool {
	rest, found := bytes.CutPrefix(e.Statement(), []byte(text))
	return found && (len(rest) == 0 || len(rest) == checksumSize)
}
