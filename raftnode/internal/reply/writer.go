package reply

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// Writer writes the replies on one request connection. For each request, call Begin, one of the
// Answer methods, and End. It is safe for concurrent use.
//
// A reply that cannot be sent closes the connection, because the next difference would refer to a
// record that the peer never got. The peer then reconnects.
type Writer struct {
	self      string // this node's name
	tenant    string // the peer's cluster, or [proposal.Own]
	conn      net.Conn
	cache     *Cache
	loadLevel func() wire.Strain

	lean    atomic.Bool
	pending atomic.Int32

	turn       wire.Turn      // is held while a frame is written, and guards the fields below
	lastSent   arbiter.Record // from the last reply that carried a record
	lastSentAt time.Time
}

// NewWriter returns a writer for c. Each reply carries the current result of loadLevel.
func NewWriter(self, tenant string, c net.Conn, cache *Cache, loadLevel func() wire.Strain) *Writer {
	return &Writer{self: self, tenant: tenant, conn: c, cache: cache, loadLevel: loadLevel, turn: wire.NewTurn()}
}

// Budget returns how long the sender of a request waits for the answer.
func Budget(req wire.Request) time.Duration {
	if req.Budget <= 0 {
		return proposal.MaxBudget
	}
	return time.Duration(min(req.Budget, proposal.MaxBudget.Milliseconds())) * time.Millisecond
}

// Begin counts a request as pending. If too many are, it refuses the request and returns false.
func (w *Writer) Begin(req wire.Request) bool {
	w.Negotiate(req)
	if w.Pending() >= wire.MaxPending {
		w.Answer(req.ID, nil, Nothing("%s is busy", w.self))
		return false
	}
	w.pending.Add(1)
	return true
}

// End counts a request that Begin accepted as finished.
func (w *Writer) End() { w.pending.Add(-1) }

// Pending returns the number of requests between Begin and End.
func (w *Writer) Pending() int { return int(w.pending.Load()) }

// Negotiate records which reply formats the sender of req understands. Begin includes it.
func (w *Writer) Negotiate(req wire.Request) { w.lean.Store(req.Lean) }

// Lean reports whether the peer understands the short formats: see [wire.Request].
func (w *Writer) Lean() bool { return w.lean.Load() }

// Sending reports whether a frame is being written.
func (w *Writer) Sending() bool { return len(w.turn) == 0 }

// LastSent returns the record that the peer got last, and when it was sent.
func (w *Writer) LastSent() (arbiter.Record, time.Time) {
	w.turn.Take()
	defer w.turn.Give()
	return w.lastSent, w.lastSentAt
}

// Answer answers a request with body, or with err if that is not nil. Any error but a [*wire.Error]
// is sent as an unknown outcome.
func (w *Writer) Answer(id uint64, body any, err error) {
	r := wire.Reply{ID: id}
	if err != nil {
		r.Code, r.Text, body = wire.Unknown, err.Error(), nil
		if coded, ok := errors.AsType[*wire.Error](err); ok {
			r.Code, r.Pause = coded.Code, coded.Pause
		}
	}
	_ = w.send(r, body, nil) // a failure closes the connection
}

// AnswerWithRecord is like Answer, and sends a record beside the body.
func (w *Writer) AnswerWithRecord(id uint64, body any, record arbiter.Record, err error) {
	if err != nil {
		w.Answer(id, nil, err)
		return
	}
	_ = w.send(wire.Reply{ID: id, Body: []byte(wire.EmptyBody)}, body, &record) // as in Answer
}

// AnswerAgreed answers a proposal or a read.
func (w *Writer) AnswerAgreed(id uint64, got wire.Agreed, err error) {
	var body any
	if got.Refusal != nil {
		body = map[string]any{"refusal": got.Refusal}
	}
	w.AnswerWithRecord(id, body, got.Record, err)
}

// Push sends a frame on a watch stream. The body may be nil. The record is left out if it is the
// zero record, or if the peer has a newer one.
func (w *Writer) Push(stream uint64, body any, record arbiter.Record) error {
	return w.send(wire.Reply{ID: stream, More: true}, body, &record)
}

// send writes one frame, with body and record unless they are nil.
func (w *Writer) send(r wire.Reply, body any, record *arbiter.Record) (err error) {
	r.Strain, r.Lean = w.loadLevel(), w.Lean()
	if body != nil {
		if r.Body, err = json.Marshal(body); err != nil {
			w.conn.Close()
			return fmt.Errorf("encode answer: %w", err)
		}
	}
	w.turn.Take()
	defer w.turn.Give()
	if record != nil {
		err = w.attach(&r, *record)
	}
	if err = errors.Join(err, w.conn.SetWriteDeadline(time.Now().Add(wire.GreetLimit))); err == nil {
		err = wire.Write(w.conn, r, wire.MaxReply)
	}
	if err != nil {
		w.conn.Close()
	}
	return err
}

// attach adds a record to a reply, in the shortest form that the peer understands. An answer always
// gets its own record, but a stream never goes back. The caller holds the turn.
func (w *Writer) attach(r *wire.Reply, record arbiter.Record) (err error) {
	if r.More && (record.Index == 0 || record.Index < w.lastSent.Index) {
		return nil
	}
	w.lastSentAt = time.Now()
	if r.Same = w.lastSent.Index == record.Index && record.Index > 0; r.Same {
		return nil
	}
	if w.lastSent.Index > 0 && w.Lean() {
		r.Change = wire.Between(w.lastSent, record)
	}
	if r.Change == nil {
		if r.Record, err = w.cache.encode(w.tenant, record); err != nil {
			return err
		}
	}
	w.lastSent = record
	return nil
}
