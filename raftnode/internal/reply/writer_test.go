package reply

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// peer is a connection that keeps the frames written to it.
type peer struct {
	net.Conn
	frames bytes.Buffer
	closed bool
}

func (p *peer) Write(b []byte) (int, error) { return p.frames.Write(b) }

func (p *peer) Close() error { p.closed = true; return nil }

func (*peer) SetWriteDeadline(time.Time) error { return nil }

func (p *peer) next(t *testing.T) (r wire.Reply) {
	t.Helper()
	if err := wire.Read(&p.frames, &r, wire.MaxReply); err != nil {
		t.Fatal(err)
	}
	return r
}

func writerTo(c net.Conn) *Writer {
	return NewWriter("arb1", "shop", c, NewCache(), func() wire.Strain { return wire.Busy })
}

func record(index uint64, node string) arbiter.Record {
	return arbiter.Record{Index: index, Nodes: map[string]arbiter.Node{node: {Renewals: index}}}
}

// formOf says how a reply carries its record.
func formOf(r wire.Reply) string {
	var whole arbiter.Record
	switch {
	case json.Unmarshal(r.Record, &whole) == nil:
		return fmt.Sprint("whole ", whole.Index)
	case r.Change != nil:
		return fmt.Sprint("change ", r.Change.Index)
	case r.Same:
		return "same"
	}
	return "none"
}

func TestARecordIsSentInTheShortestFormThatThePeerKnows(t *testing.T) {
	for _, lean := range []bool{true, false} {
		p := &peer{}
		w := writerTo(p)
		w.Negotiate(wire.Request{Lean: lean})
		for _, step := range []struct {
			name        string
			pushed      bool
			record      arbiter.Record
			lean, older string
		}{
			{"a keepalive has no record", true, arbiter.Record{}, "none", "none"},
			{"a read of an empty ledger has one", false, arbiter.Record{}, "whole 0", "whole 0"},
			{"the first record", false, record(5, "a"), "whole 5", "whole 5"},
			{"the same again", true, record(5, "a"), "same", "same"},
			{"a newer one", true, record(7, "a"), "change 7", "whole 7"},
			{"a stream never goes back", true, record(6, "a"), "none", "none"},
			{"a late answer has its own record", false, record(6, "a"), "change 6", "whole 6"},
			{"a change cannot remove a node", false, record(8, "b"), "whole 8", "whole 8"},
		} {
			if !step.pushed {
				w.AnswerAgreed(3, wire.Agreed{Record: step.record}, nil)
			} else if err := w.Push(3, nil, step.record); err != nil {
				t.Fatal(err)
			}
			r, want := p.next(t), map[bool]string{true: step.lean, false: step.older}[lean]
			if formOf(r) != want || r.ID != 3 || r.More != step.pushed || r.Strain != wire.Busy || r.Lean && !lean {
				t.Errorf("lean %v, %s: %s, want %s; %+v", lean, step.name, formOf(r), want, r)
			}
		}
	}
}

func TestAnErrorWithoutACodeIsAnUnknownOutcome(t *testing.T) {
	for _, row := range []struct {
		err   error
		code  wire.Code
		pause time.Duration
	}{
		{errors.New("leadership lost"), wire.Unknown, 0},
		{Denied("not you"), wire.Denied, 0},
		{fmt.Errorf("relay: %w", Nothing("no leader")), wire.Nothing, 0},
		{&wire.Error{Code: wire.Later, Text: "overloaded", Pause: time.Second}, wire.Later, time.Second},
	} {
		p := &peer{}
		writerTo(p).AnswerAgreed(1, wire.Agreed{Record: record(5, "a")}, row.err)
		if r := p.next(t); r.Code != row.code || r.Pause != row.pause || r.Text != row.err.Error() || formOf(r) != "none" {
			t.Errorf("%v is sent as %+v", row.err, r)
		}
	}
}

func TestARefusalComesWithItsRecord(t *testing.T) {
	p := &peer{}
	writerTo(p).AnswerAgreed(1, wire.Agreed{Record: record(5, "a"), Refusal: &arbiter.Refusal{Detail: "stale"}}, nil)
	r, got := p.next(t), wire.Agreed{}
	if err := json.Unmarshal(r.Body, &got); err != nil || got.Refusal == nil || r.Code != wire.OK || formOf(r) != "whole 5" {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestPendingRequestsAreLimited(t *testing.T) {
	p := &peer{}
	w := writerTo(p)
	for id := range uint64(wire.MaxPending + 1) {
		if accepted := w.Begin(wire.Request{ID: id}); accepted != (id < wire.MaxPending) {
			t.Fatalf("request %d accepted: %v", id, accepted)
		}
	}
	if r := p.next(t); r.ID != wire.MaxPending || r.Code != wire.Nothing {
		t.Errorf("the refusal is %+v", r)
	}
	if w.End(); !w.Begin(wire.Request{}) {
		t.Error("a finished request frees no slot")
	}
}

func TestAPeerThatDoesNotReadIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		w := writerTo(near)
		go w.Answer(1, nil, nil)
		if synctest.Wait(); !w.Sending() {
			t.Error("a blocked write does not count as sending")
		}
		synctest.Sleep(wire.GreetLimit)
		if _, err := far.Read(make([]byte, 1)); err != io.EOF || w.Sending() {
			t.Errorf("after the limit: read %v, sending %v", err, w.Sending())
		}
	})
}

func TestABodyThatCannotBeEncodedClosesTheConnection(t *testing.T) {
	p := &peer{}
	if writerTo(p).Answer(1, math.NaN(), nil); !p.closed || p.frames.Len() > 0 {
		t.Errorf("closed %v, sent %q", p.closed, &p.frames)
	}
}

func TestABudgetIsLimited(t *testing.T) {
	const most = proposal.MaxBudget
	for ms, want := range map[int64]time.Duration{2000: 2 * time.Second, 0: most, -1: most, math.MaxInt64: most} {
		if got := Budget(wire.Request{Budget: ms}); got != want {
			t.Errorf("%d ms: %v, want %v", ms, got, want)
		}
	}
}
