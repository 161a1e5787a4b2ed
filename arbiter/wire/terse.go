package wire

import (
	"encoding/binary"
	"errors"
)

// A beat and its answer are nearly all frames, so they have a terse form: one byte that no JSON begins
// with, and unsigned varints.
//
//	request: 1, id, budget, the command
//	reply:   2, id, flags, strain, and with a change: index, then for each node the length of its name, the name, its beat
//
// A terse reply goes only to a peer that said [Request.Lean], and a terse request only to one that sent such a reply.
const (
	terseRequest byte = 1
	terseReply   byte = 2
)

// The flags of a terse reply.
const (
	flagMore = 1 << iota
	flagSame
	flagEmptyBody
	flagChange
	flagsEnd
)

// EmptyBody is the body of the answer to a command that was applied.
const EmptyBody = "{}"

var errTerse = errors.New("the terse form is malformed")

// terse is a frame that may have a terse form.
type terse interface {
	// appendTerse returns nil where it has none.
	appendTerse(b []byte) []byte
}

func (r Request) appendTerse(b []byte) []byte {
	if r.command == nil {
		return nil
	}
	return append(appendNumbers(append(b, terseRequest), r.ID, uint64(r.Budget)), r.command...)
}

func (r *Request) readTerse(f *fields) {
	*r = Request{Ask: AskPropose, Lean: true, ID: f.number(), Budget: int64(f.number())}
	r.command = f.take(uint64(len(f.rest)))
}

func (r Reply) appendTerse(b []byte) []byte {
	wordy := r.Code != OK || r.Record != nil || r.Body != nil && string(r.Body) != EmptyBody
	if !r.Lean || wordy || r.Change != nil && !r.Change.OnlyRenewals() {
		return nil
	}
	flags := flag(r.More, flagMore) | flag(r.Same, flagSame) | flag(r.Body != nil, flagEmptyBody) | flag(r.Change != nil, flagChange)
	b = appendNumbers(append(b, terseReply), r.ID, flags, uint64(r.Strain))
	if r.Change == nil {
		return b
	}
	b = appendNumbers(b, r.Change.Index)
	for node, renewals := range r.Change.Renewals {
		b = appendNumbers(append(appendNumbers(b, uint64(len(node))), node...), renewals)
	}
	return b
}

func (r *Reply) readTerse(f *fields) {
	id, flags := f.number(), f.number()
	*r = Reply{ID: id, Lean: true, More: flags&flagMore != 0, Same: flags&flagSame != 0, Strain: Strain(f.number())}
	f.malformed = f.malformed || flags >= flagsEnd
	if flags&flagEmptyBody != 0 {
		r.Body = []byte(EmptyBody)
	}
	if flags&flagChange == 0 {
		return
	}
	r.Change = &Change{Index: f.number(), Renewals: map[string]uint64{}}
	for len(f.rest) > 0 && !f.malformed {
		node := string(f.take(f.number()))
		r.Change.Renewals[node] = f.number()
	}
}

// readTerse reads a frame's body into v, if it is in v's terse form.
func readTerse(body []byte, v any) (isTerse bool, _ error) {
	if len(body) == 0 {
		return false, nil
	}
	f := fields{rest: body[1:]}
	if r, is := v.(*Request); is && body[0] == terseRequest {
		r.readTerse(&f)
	} else if r, is := v.(*Reply); is && body[0] == terseReply {
		r.readTerse(&f)
	} else {
		return false, nil
	}
	if f.malformed || len(f.rest) > 0 {
		return true, errTerse
	}
	return true, nil
}

func flag(set bool, bit uint64) uint64 {
	if set {
		return bit
	}
	return 0
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// fields is what is left of a terse frame.
type fields struct {
	rest      []byte
	malformed bool
}

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	f.rest, f.malformed = f.rest[max(size, 0):], f.malformed || size <= 0
	return n
}

func (f *fields) take(size uint64) (b []byte) {
	if size > uint64(len(f.rest)) {
		f.malformed = true
		return nil
	}
	b, f.rest = f.rest[:size], f.rest[size:]
	return b
}
