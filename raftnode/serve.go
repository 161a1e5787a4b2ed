package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

const maxBudget = 30 * time.Second // for a request that names none, or more

// asker is a peer's request connection, as this node serves it.
type asker struct {
	node  *Node
	peer  string
	space string // own, or the cluster whose guest it is
	conn  net.Conn

	turn   wire.Turn      // to send a frame
	told   arbiter.Record // what the last reply with one brought; whoever has the turn may touch it
	toldAt time.Time      // when that was; the same

	lean    atomic.Bool  // see [wire.Request]
	pending atomic.Int32 // requests that are under way
	wg      sync.WaitGroup

	watch    context.CancelFunc // ends a fellow node's stream
	listener listener           // a guest's stream
	shown    shownBeacon        // of the herald's sender

	relayedUntil atomic.Pointer[time.Time] // see [asker.cutOff]
}

// serve answers a peer's requests until its connection ends.
func (n *Node) serve(ctx context.Context, who caller, c net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	a := &asker{node: n, peer: who.node, space: who.space, conn: c, turn: wire.NewTurn(), watch: func() {}}
	defer a.wg.Wait()
	defer cancel()
	if g, isGuest := c.(*guestConn); isGuest {
		defer n.herald.remove(a)
		g.receive(&n.readers, func(req wire.Request, came time.Time) { a.takeFromGuest(ctx, req, came) })
		return
	}
	for {
		var req wire.Request
		if err := wire.Read(c, &req, wire.MaxBundle); err != nil {
			return
		}
		a.take(ctx, req)
	}
}

// take begins to answer a fellow node.
func (a *asker) take(ctx context.Context, req wire.Request) {
	if !a.begin(req) {
		return
	}
	if req.Ask == wire.AskWatch { // one per connection: the newer replaces the older
		a.watch()
		ctx, a.watch = context.WithCancel(ctx)
	}
	a.wg.Go(func() {
		defer a.pending.Add(-1)
		a.handle(ctx, req)
	})
}

// begin counts a request as pending, or refuses it because too many are.
func (a *asker) begin(req wire.Request) bool {
	a.lean.Store(req.Lean)
	if a.pending.Load() >= wire.MaxPending {
		a.answer(req.ID, nil, nothing("%s is busy", a.node.opt.Self))
		return false
	}
	a.pending.Add(1)
	return true
}

// budget is how long the answer to a request is waited for.
func budget(req wire.Request) time.Duration {
	if req.Budget <= 0 {
		return maxBudget
	}
	return time.Duration(min(req.Budget, maxBudget.Milliseconds())) * time.Millisecond
}

func (a *asker) handle(ctx context.Context, req wire.Request) {
	n := a.node
	if req.Ask == wire.AskWatch {
		a.answer(req.ID, nil, a.push(ctx, req.ID))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, budget(req))
	defer cancel()
	var body any
	var err error
	switch req.Ask {
	case wire.AskHello:
		body = n.introduce()
	case wire.AskPropose:
		got, err := n.applyFor(ctx, a.peer, req)
		a.agreed(req.ID, got, err)
		return
	case askProposeAll:
		got, err := n.applyBundle(ctx, a.peer, req.Body)
		a.answerWith(req.ID, got, got.record, err)
		return
	case wire.AskRead:
		got, err := n.read(ctx, own)
		a.agreed(req.ID, got, err)
		return
	case askCallBack:
		body = n.callBack(ctx, a.peer)
	case askEntry:
		body, err = n.appliedEntry(req.Body)
	case askProposeFor, askReadFor:
		body, err = n.handleFor(ctx, req)
	case wire.AskReadmit:
		body, err = n.readmit(ctx, a.peer, req.Body)
	case wire.AskMember:
		body, err = n.changeFor(ctx, req.Body)
	default:
		err = &wire.Error{Code: wire.Denied, Text: fmt.Sprintf("%s doesn't know request %q: run the same release on all nodes", n.opt.Self, req.Ask)}
	}
	a.answer(req.ID, body, err)
}

// applyFor has a peer's command agreed.
func (n *Node) applyFor(ctx context.Context, peer string, req wire.Request) (wire.Agreed, error) {
	command, err := req.Command()
	if err != nil {
		return wire.Agreed{}, denied("%v", err)
	}
	cmd, err := n.decodeFrom(peer, command)
	if err != nil {
		return wire.Agreed{}, err
	}
	return n.applyOwn(ctx, cmd, command)
}

// push streams this node's records while it leads, and repeats itself so that the peer can tell
// a quiet ledger from a dead leader.
func (a *asker) push(ctx context.Context, id uint64) error {
	n := a.node
	records, end := n.feed.Watch()
	defer end()
	tick := time.NewTicker(n.timing.Pace / 3)
	defer tick.Stop()
	for {
		news := asItIs
		select {
		case r, on := <-records:
			if !on {
				return nothing("%s is closing", n.opt.Self)
			}
			news = a.withNewer(r)
			tick.Reset(n.timing.Pace / 3)
		case <-tick.C:
		case <-ctx.Done():
			return nothing("%s ends the stream", n.opt.Self)
		}
		if err := a.sendWith(wire.Reply{ID: id, More: true}, nil, news); err != nil {
			return err
		}
		if r := n.currentRaft(); r == nil || r.State() != raft.Leader {
			return nothing("%s doesn't lead", n.opt.Self)
		}
	}
}

func (a *asker) answer(id uint64, body any, err error) {
	r := wire.Reply{ID: id}
	if err != nil {
		r.Code, r.Text, body = wire.Unknown, err.Error(), nil
		if w, ok := errors.AsType[*wire.Error](err); ok {
			r.Code, r.Pause = w.Code, w.Pause
		}
	}
	if err := a.send(r, body); err != nil {
		a.conn.Close() // the peer takes it from there
	}
}

// agreed answers a proposal or a read.
func (a *asker) agreed(id uint64, got wire.Agreed, err error) {
	var body any
	if got.Refusal != nil {
		body = map[string]any{"refusal": got.Refusal}
	}
	a.answerWith(id, body, got.Record, err)
}

// answerWith is answer, with a record beside the body.
func (a *asker) answerWith(id uint64, body any, record arbiter.Record, err error) {
	if err != nil {
		a.answer(id, nil, err)
	} else if a.sendWith(wire.Reply{ID: id, Body: []byte(wire.EmptyBody)}, body, a.with(record)) != nil {
		a.conn.Close()
	}
}

// completion adds to a reply what depends on the replies before it.
type completion func(*wire.Reply) error

func asItIs(*wire.Reply) error { return nil }

// with completes a reply with a record, in the shortest form that the peer understands.
func (a *asker) with(record arbiter.Record) completion {
	return func(r *wire.Reply) (err error) {
		a.toldAt = time.Now()
		r.Same = a.told.Index == record.Index && record.Index > 0
		if !r.Same && a.told.Index > 0 && a.lean.Load() {
			r.Change = wire.Between(a.told, record)
		}
		if !r.Same && r.Change == nil {
			r.Record, err = a.node.encoded.record(a.space, record)
		}
		if err == nil && !r.Same {
			a.told = record
		}
		return err
	}
}

// withNewer is with, unless the peer has a newer record, or there is none yet.
func (a *asker) withNewer(record arbiter.Record) completion {
	return func(r *wire.Reply) error {
		if record.Index == 0 || record.Index < a.told.Index {
			return nil
		}
		return a.with(record)(r)
	}
}

func (a *asker) send(r wire.Reply, body any) error { return a.sendWith(r, body, asItIs) }

// sendWith sends a reply that is completed when its turn has come. After an error the connection is
// closed: the next change would refer to a record that the peer never got.
func (a *asker) sendWith(r wire.Reply, body any, complete completion) error {
	r.Strain, r.Lean = a.node.strain(), a.lean.Load()
	if body != nil {
		raw, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("encode answer: %w", err)
		}
		r.Body = raw
	}
	a.turn.Take()
	defer a.turn.Give()
	err := errors.Join(complete(&r), a.conn.SetWriteDeadline(time.Now().Add(wire.GreetLimit)))
	if err == nil {
		err = wire.Write(a.conn, r, wire.MaxReply)
	}
	if err != nil {
		a.conn.Close()
	}
	return err
}

// encoder keeps the JSON of each space's newest record: the same one goes to the proposer and to
// every watcher.
type encoder struct {
	mu    sync.Mutex
	known map[string]encoded
}

type encoded struct {
	index uint64
	raw   json.RawMessage
}

// record is a record's JSON. A record is known by its space and its index.
func (e *encoder) record(space string, r arbiter.Record) (json.RawMessage, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if k, ok := e.known[space]; ok && k.index == r.Index {
		return k.raw, nil
	}
	raw, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode the record: %w", err)
	}
	e.known[space] = encoded{r.Index, raw}
	return raw, nil
}

// answer is what the peer decodes as agreed.
func (e *encoder) answer(space string, a wire.Agreed, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	raw, err := e.record(space, a.Record)
	return struct {
		Record  json.RawMessage  `json:"record"`
		Refusal *arbiter.Refusal `json:"refusal,omitempty"`
	}{raw, a.Refusal}, err
}

// introduction is a node's answer to hello.
type introduction struct {
	ID      string   `json:"id"`    // server id: name and disk
	Nodes   []string `json:"nodes"` // the names in its file
	Ledger  string   `json:"ledger,omitempty"`
	Pledge  []string `json:"pledge,omitempty"`
	Servers []member `json:"servers,omitempty"` // the configuration that it knows
	Term    uint64   `json:"term,omitempty"`
	Last    uint64   `json:"last,omitempty"` // its log's last entry

	LastTerm uint64            `json:"last_term,omitempty"`
	Has      map[string]uint64 `json:"has,omitempty"`    // what it knows that each disk has, by server id (marks.go)
	Lapsed   bool              `json:"lapsed,omitempty"` // it knows that it forgot something, and votes accordingly (ballot.go)
	Waits    string            `json:"waits,omitempty"`  // or doesn't vote, and why
	// Sums are the digests of its newest records, by index; only the same program's can be compared
	// (replica.go).
	Sums  map[uint64]string `json:"sums,omitempty"`
	Build string            `json:"build,omitempty"`
	// Restored are the nodes whose disk was put back lately, and how long ago.
	Restored map[string]time.Duration `json:"restored,omitempty"`

	Leads  bool   `json:"leads,omitempty"`
	Slow   bool   `json:"slow,omitempty"` // its disk is too slow to lead on
	Leader string `json:"leader,omitempty"`
	// Writes is how long its last writes took.
	Writes time.Duration `json:"writes_ns,omitempty"`
	// Reaches are the other nodes that answered it lately. A node of an older release doesn't say, and
	// nor does one that has just started.
	Reaches []string `json:"reaches,omitempty"`
}

// member is a server of the configuration.
type member struct {
	ID    string `json:"id"`
	Voter bool   `json:"voter"`
}

func (i introduction) has(id string) bool {
	return slices.ContainsFunc(i.Servers, func(m member) bool { return m.ID == id })
}

// otherDisk is the server by which a configuration knows the node of id, when it isn't id.
func (i introduction) otherDisk(id string) string {
	for _, m := range i.Servers {
		if m.ID != id && nodeOf(raft.ServerID(m.ID)) == nodeOf(raft.ServerID(id)) {
			return m.ID
		}
	}
	return ""
}

func (n *Node) introduce() introduction {
	ledger, _ := n.identity()
	i := introduction{ID: string(n.store.id()), Nodes: nodeNames(n.opt.Peers), Ledger: ledger}
	i.Slow, i.Writes, i.Reaches = n.guard.wasSlow(), n.guard.lastWrites(), n.reach.names()
	if n.ended() != nil {
		return i
	}
	pledge, err := n.store.pledge()
	if err != nil {
		n.log.Warn("ledger disk", "err", err)
	}
	i.Pledge = pledge
	if r := n.currentRaft(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			i.Servers = append(i.Servers, member{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
		}
		_, leader := r.LeaderWithID()
		i.Term, i.Leads, i.Leader = r.CurrentTerm(), r.State() == raft.Leader, nodeOf(leader)
		log := n.logEnd(r)
		i.Last, i.LastTerm = log.Index, log.Term
	}
	i.Has, i.Restored = n.marks.all(), n.marks.lately()
	i.Lapsed, i.Waits = n.ballot.state()
	i.Sums, i.Build = n.fsm.samples.sums(), build()
	return i
}
