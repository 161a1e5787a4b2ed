// Package wire is how the nodes of a ledger, and the guests of one, talk to each other: frames, and
// requests and their answers on one connection.
//
// It owns the format, the bookkeeping of connections, and when a request may be made again ([Repeat]).
// It doesn't decide who may ask what (raftnode), whom to ask (raftnode and arbiter/remote), or who the
// other side is (cert): connections are handed to it open and proved.
package wire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Every connection begins with one byte that says what follows, then a greeting and its answer as
// frames: a 4-byte big-endian length and that many bytes of JSON (but see terse.go). After that a Raft stream speaks
// Raft's own protocol, and the other streams go on in frames.
const (
	KindRaft    byte = 'R'
	KindRequest byte = 'Q' // from a node of the same cluster
	KindGuest   byte = 'G' // from a node of another cluster, that has its ledger here

	// The limits of a frame. A command is below 1 KiB; a record of 1,000 groups is below 1 MiB.
	MaxGreeting = 4 << 10
	MaxRequest  = 256 << 10 // a take names the addresses of its group
	MaxBundle   = 2 << 20   // a request between the nodes of one cluster may have many commands
	MaxReply    = 8 << 20

	// MaxPending is how many requests may be under way on one connection.
	MaxPending = 1024

	// GreetLimit is for TLS and greeting together, and for the writing of a frame.
	GreetLimit = 2 * time.Second
)

// Greeting is who calls, and whom.
type Greeting struct {
	Version int    `json:"version"` // the newest that the caller knows, see [arbiter.Version]
	Cluster string `json:"cluster"`
	Ledger  string `json:"ledger,omitempty"` // the formed ledger's id, when the caller knows it
	From    string `json:"from"`             // must be the certificate's name
	To      string `json:"to,omitempty"`     // node name, or server id on a Raft stream; no guest's
}

// Welcome answers a greeting; an error ends the connection.
type Welcome struct {
	Error   string `json:"error,omitempty"`
	Version int    `json:"version"` // the newest that is known here
	// Heartbeat is the ledger's, for guests: it follows from a ttl that is not theirs.
	Heartbeat time.Duration `json:"heartbeat_ns,omitempty"`
}

// What may be asked on a request stream. Guests may propose, read and watch.
const (
	AskHello   = "hello"
	AskPropose = "propose"
	AskRead    = "read"
	AskWatch   = "watch" // answered by a stream of records; to guests, with beacons
	AskReadmit = "readmit"
	AskMember  = "member"
)

// Request is one question. Numbers pair replies with requests; many may be under way.
type Request struct {
	ID     uint64          `json:"id"`
	Ask    string          `json:"ask"`
	Budget int64           `json:"budget_ms,omitempty"` // after this long the asker no longer waits
	Body   json.RawMessage `json:"body,omitempty"`
	// Lean says that the asker understands [Reply.Change], [Beacon.Every] and terse replies. Older
	// releases neither send nor read it, so they get and give whole records.
	Lean bool `json:"terse,omitempty"`

	command []byte // stands for Body in the terse form
}

// Command is what a propose request proposes.
func (r Request) Command() ([]byte, error) {
	if r.command != nil {
		return r.command, nil
	}
	var p Proposal
	err := json.Unmarshal(r.Body, &p)
	return p.Command, err
}

// Reply is an answer, or one of several when More is set.
type Reply struct {
	ID   uint64          `json:"id"`
	More bool            `json:"more,omitempty"`
	Code Code            `json:"code,omitempty"`
	Text string          `json:"text,omitempty"` // of an error, for people
	Body json.RawMessage `json:"body,omitempty"`
	// Record is the record of an answer that is Agreed, or what a stream tells. Same says that it is the one which the last
	// reply with a record on this connection brought: who asks hundreds of things at once is told it once.
	Record json.RawMessage `json:"record,omitempty"`
	Same   bool            `json:"same,omitempty"`
	// Change stands for Record where a [Request] was lean.
	Change *Change `json:"change,omitempty"`
	// Strain is the sender's load, for guests.
	Strain Strain `json:"strain,omitempty"`
	// Pause is [Error.Pause].
	Pause time.Duration `json:"pause_ns,omitempty"`
	// Lean lets a reply be written in the terse form, and says that one was read in it.
	Lean bool `json:"-"`

	known *arbiter.Record // what Record, Same and Change come to
}

// resolve finds a reply's record, given the last one that came over its connection.
func (r *Reply) resolve(last *arbiter.Record) error {
	switch {
	case r.Record != nil:
		r.known = new(arbiter.Record)
		if err := json.Unmarshal(r.Record, r.known); err != nil {
			return fmt.Errorf("record: %w", err)
		}
	case last == nil && (r.Same || r.Change != nil):
		return errors.New("a reply names the record of an earlier one, and there was none")
	case r.Same:
		r.known = last
	case r.Change != nil:
		r.known = new(r.Change.After(*last))
	}
	return nil
}

// Strain says how near arbiters are to the load that they can carry.
type Strain int

// Each level saves what those before it save.
const (
	Calm       Strain = iota
	Busy              // other nodes' beats aren't pushed, and new clusters are refused
	Overloaded        // guests leave out every second beat
)

// Code says what became of a request.
type Code string

// The codes of replies.
const (
	OK      Code = ""
	Nothing Code = "nothing" // certain: nothing was proposed (not the leader, busy, ...)
	Later   Code = "later"   // as Nothing, and to ask again soon would add to an overload
	Unknown Code = "unknown" // it may or may not be agreed
	Denied  Code = "denied"  // it will never be accepted from this node
)

// How long a guest with a group stays away from overloaded arbiters, at most.
const (
	ComeBack       = 4 * time.Second  // when they didn't answer
	LongestAbsence = 20 * time.Second // when they named an [Error.Pause]
)

// Proposal is the body of a propose request.
type Proposal struct {
	Command []byte `json:"command"`
}

// Agreed is the answer to a proposal or a read.
type Agreed struct {
	Record  arbiter.Record   `json:"record"`
	Refusal *arbiter.Refusal `json:"refusal,omitempty"`
}

// Recorded is an answer that takes the record of its [Reply].
type Recorded interface{ SetRecord(arbiter.Record) }

// SetRecord implements [Recorded].
func (a *Agreed) SetRecord(r arbiter.Record) { a.Record = r }

// Beacon is what a node tells its guests regularly, and when something changes.
type Beacon struct {
	Ledger string `json:"ledger,omitempty"` // the id of the formed ledger
	Leader string `json:"leader,omitempty"` // whom it takes for the leader; it asks that one for guests
	Leads  bool   `json:"leads,omitempty"`  // it leads itself
	Term   uint64 `json:"term,omitempty"`   // where several say that they lead, the one of the highest does
	// Every is when a node with many guests sends something again. It doesn't repeat a beacon that
	// is the same. 0: the next beacon comes within a third of a heartbeat.
	Every time.Duration `json:"every_ns,omitempty"`
	// Stalled means that its disk hangs, so that it relays requests but doesn't vote.
	Stalled bool `json:"stalled,omitempty"`
	// LowOnRoom means that its disk is nearly full or, with Stalled, full.
	LowOnRoom bool `json:"low_on_room,omitempty"`
}

// Error is a reply's error as the asker sees it.
type Error struct {
	Code Code   `json:"Code"`
	Text string `json:"Text"`
	// Pause comes with [Later]: a guest without a running lease stays away for up to so long.
	Pause time.Duration `json:"Pause"`
}

func (e *Error) Error() string { return e.Text }

// Write sends one frame.
func Write(w io.Writer, v any, limit int) error {
	const head = 4
	var frame []byte
	if t, may := v.(terse); may {
		frame = t.appendTerse(make([]byte, head, 48))
	}
	if frame == nil {
		body, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("encode frame: %w", err)
		}
		frame = append(make([]byte, head, head+len(body)), body...)
	}
	size := len(frame) - head
	if size > limit {
		return fmt.Errorf("a frame of %d bytes is beyond the limit of %d", size, limit)
	}
	binary.BigEndian.PutUint32(frame, uint32(size))
	_, err := w.Write(frame)
	return err
}

// Buffered reports whether [Read] needs no more than b to return a frame, or to refuse its length.
func Buffered(b []byte, limit int) bool {
	if len(b) < 4 {
		return false
	}
	n := int64(binary.BigEndian.Uint32(b))
	return n > int64(limit) || n <= int64(len(b)-4)
}

// Read receives one frame.
func Read(r io.Reader, v any, limit int) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if int64(n) > int64(limit) {
		return fmt.Errorf("a frame of %d bytes is beyond the limit of %d", n, limit)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return fmt.Errorf("frame cut short: %w", err)
	}
	isTerse, err := readTerse(body, v)
	if !isTerse {
		err = json.Unmarshal(body, v)
	}
	if err != nil {
		return fmt.Errorf("frame: %w", err)
	}
	return nil
}
