package arbitertest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/resend"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Load is what the nodes do at once, and what is asked of it.
type Load struct {
	Seed uint64
	// TTL, when set, is what beats must keep up with: no node's grant, counted from before each beat
	// was sent, may run out. Zero asks for nothing.
	TTL time.Duration
	// Plain, for servers in the real world, is a write to whichever of them answers first, past the faults between them and
	// the nodes. Where this machine is so busy that such writes lag, beats may lag twice as much.
	Plain func(context.Context) error
	// Repeats says that a beat which was sent again may be carried out more than once, which is as good as once.
	Repeats bool
	// NotProposed is the backend's error for what certainly had no effect.
	NotProposed error
}

// The pace of the load: fast enough to meet every fault, slow enough for porcupine to decide.
const (
	renewEvery   = 120 * time.Millisecond
	commandEvery = 70 * time.Millisecond
	opLimit      = 4 * time.Second
	judgeLimit   = 60 * time.Second
	maxAgain     = 2 // repeats of one beat or registration that the model tries
)

// Concurrent has every node beat, read and propose on its own, while disturb runs, and judges what
// was seen: could it have happened one after the other?
func Concurrent(t *testing.T, ledgers map[string]Ledger, load Load, disturb func()) {
	t.Helper()
	h := &history{began: time.Now(), notProposed: load.NotProposed, repeats: load.Repeats}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := newTwin(t, ledgers)
	for _, n := range Nodes {
		h.do(ctx, w.ledgers[n], n, arbiter.Register{Boot: Boot(n)})
	}
	var wg sync.WaitGroup
	for i, n := range Nodes {
		wg.Go(func() { h.beater(ctx, ledgers[n], n) })
		wg.Go(func() { h.proposer(ctx, ledgers[n], n, load.Seed+uint64(i)) })
	}
	if load.Plain != nil {
		wg.Go(func() { h.writer(ctx, load.Plain) })
	}
	disturb()
	for end := time.Now().Add(patience); !h.varied() && time.Now().Before(end); {
		sleep.For(ctx, commandEvery) // a busy machine has completed too few operations so far
	}
	cancel()
	wg.Wait()
	h.check(t)
	if load.TTL > 0 {
		h.grants(t, load.TTL)
	}
}

// input of an operation: a command, or a read when it is nil.
type input struct {
	node    string
	command arbiter.Command
	number  int  // of the operation; its repeats have the same
	maybe   bool // it may have been carried out at some instant in between, or not
	end     bool // nothing: only commands of unknown outcome come later
}

// output of an operation.
type output struct {
	unknown bool
	code    arbiter.Code // of a refusal; "" when it was carried out
	record  string       // what was read
	err     error
	lost    int // attempts that got no answer
}

// history is what the nodes did and saw.
type history struct {
	began       time.Time
	notProposed error
	repeats     bool
	mu          sync.Mutex
	ops         []porcupine.Operation
	denied      []porcupine.Operation // without effect, as the backend says
	renewals    map[string][]granted
	plain       []granted // writes without a ledger; the writer's until it has ended
}

// granted is a beat that was acknowledged.
type granted struct{ sent, known time.Duration }

// client numbers are for porcupine's picture only.
var clientOf = map[string]int{"a": 0, "b": 2, "c": 4}

// do makes one operation and records it.
func (h *history) do(ctx context.Context, l Ledger, node string, c arbiter.Command) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	lost := 0
	ctx = resend.Observe(ctx, func() { lost++ })
	call := time.Since(h.began)
	var r arbiter.Record
	var err error
	if c == nil {
		r, err = l.Read(ctx)
	} else {
		r, err = l.Propose(ctx, c)
	}
	back := time.Since(h.began)
	out := output{err: err, lost: lost}
	switch code := arbiter.RefusedAs(err); {
	case code != "":
		out.code = code
	case err != nil:
		out.unknown = true
	case c == nil:
		out.record = canon(r)
	}
	h.record(node, c, out, call, back)
	return r, err
}

func (h *history) record(node string, c arbiter.Command, out output, call, back time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	in := input{node: node, command: c, number: len(h.ops)}
	op := porcupine.Operation{ClientId: clientOf[node], Input: in, Call: int64(call), Output: out, Return: int64(back)}
	_, renewal := c.(arbiter.Renew)
	switch _, registration := c.(arbiter.Register); {
	case out.unknown && c == nil:
		return // a read without an answer says nothing
	case h.notProposed != nil && errors.Is(out.err, h.notProposed):
		h.denied = append(h.denied, op)
		return // nor does what certainly had no effect
	case out.unknown:
		op.Return = math.MaxInt64 // it may be carried out any time from now on
	case h.repeats && (renewal || registration):
		again := op
		in.maybe = true
		again.ClientId, again.Input, again.Output = op.ClientId+1, in, output{}
		for range min(out.lost, maxAgain) {
			h.ops = append(h.ops, again)
		}
	}
	h.ops = append(h.ops, op)
	if renewal && out.err == nil {
		if h.renewals == nil {
			h.renewals = map[string][]granted{}
		}
		h.renewals[node] = append(h.renewals[node], granted{call, back})
	}
}

// writer makes plain writes as often as a node beats.
func (h *history) writer(ctx context.Context, write func(context.Context) error) {
	for ctx.Err() == nil {
		sent := time.Since(h.began)
		if write(ctx) == nil {
			h.plain = append(h.plain, granted{sent, time.Since(h.began)})
		}
		sleep.For(ctx, renewEvery)
	}
}

// beater beats as a daemon does, and registers again when it was declared dead or replaced.
func (h *history) beater(ctx context.Context, l Ledger, node string) {
	boot := Boot(node)
	for runID := 1; ctx.Err() == nil; {
		r, err := h.do(ctx, l, node, arbiter.Renew{Boot: boot})
		if code := arbiter.RefusedAs(err); code == arbiter.Unregistered || code == arbiter.FencedBoot {
			boot = arbiter.Boot{Node: node, Kernel: fmt.Sprintf("kernel-%d-%s", runID, node), Incarnation: "incarnation-0-" + node}
			h.do(ctx, l, node, arbiter.Register{Boot: boot, Seen: r.Nodes[node].Renewals})
			runID++
		}
		sleep.For(ctx, renewEvery)
	}
}

// proposer makes up commands, on what it read or was last answered.
func (h *history) proposer(ctx context.Context, l Ledger, node string, seed uint64) {
	cs := NewCommands(seed)
	var seen arbiter.Record
	for n := 0; ctx.Err() == nil; n++ {
		var c arbiter.Command
		if n%3 > 0 {
			c = cs.For(node, seen)
		}
		if _, registration := c.(arbiter.Register); registration {
			c = nil // the beater's
		}
		if r, err := h.do(ctx, l, node, c); err == nil || arbiter.RefusedAs(err) != "" {
			seen = r
		}
		sleep.For(ctx, commandEvery)
	}
}

// canon is a record as text, without its index; maps are sorted by their keys.
func canon(r arbiter.Record) string {
	r.Index = 0
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // plain values
	}
	return string(b)
}

// judge first tries the history without the repeats that may have happened. They are optional, so
// that proves as much. They are rare, too, and the search through their orders can take minutes.
func (h *history) judge() porcupine.CheckResult {
	once := slices.DeleteFunc(h.complete(), func(op porcupine.Operation) bool { return op.Input.(input).maybe })
	if h.repeats && porcupine.CheckOperationsTimeout(newModel(), once, judgeLimit) == porcupine.Ok {
		return porcupine.Ok
	}
	return porcupine.CheckOperationsTimeout(newModel(), h.complete(), judgeLimit)
}

// complete is the history with the end that the model needs.
func (h *history) complete() []porcupine.Operation {
	end := porcupine.Operation{ClientId: 6, Input: input{end: true}, Call: math.MaxInt64 - 1, Output: output{}, Return: math.MaxInt64}
	return append(h.ops[:len(h.ops):len(h.ops)], end)
}

// explain tells how far a history goes that can't have happened, and what can't come next.
func (h *history) explain() string {
	const around = 12
	_, info := porcupine.CheckOperationsVerbose(newModel(), h.complete(), judgeLimit)
	var longest []porcupine.Operation
	for _, partial := range info.PartialLinearizationsOperations()[0] {
		if len(partial) > len(longest) {
			longest = partial
		}
	}
	var b strings.Builder
	placed := map[string]bool{}
	line := func(op porcupine.Operation) string {
		i, o := op.Input.(input), op.Output.(output)
		return fmt.Sprintf("%v..%v %s: %v maybe=%v -> %q unknown=%v %s", time.Duration(op.Call), time.Duration(op.Return), i.node, i.command, i.maybe, o.code, o.unknown, o.record)
	}
	for n, op := range longest {
		placed[line(op)] = true
		if n >= len(longest)-around {
			fmt.Fprintln(&b, "  ", line(op))
		}
	}
	b.WriteString("and then none of:\n")
	left := slices.DeleteFunc(h.complete(), func(op porcupine.Operation) bool { return placed[line(op)] })
	slices.SortFunc(left, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	for _, op := range left[:min(around, len(left))] {
		fmt.Fprintln(&b, "  ", line(op))
	}
	b.WriteString("these are said to have had no effect:\n")
	for _, op := range h.denied {
		fmt.Fprintln(&b, "  ", line(op), op.Output.(output).err)
	}
	return b.String()
}

// varied reports whether the history has both reads and refusals.
func (h *history) varied() bool {
	_, refused, reads := h.count()
	return refused > 0 && reads > 0
}

func (h *history) count() (unknown, refused, reads int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, op := range h.ops {
		switch o := op.Output.(output); {
		case o.unknown:
			unknown++
		case o.code != "":
			refused++
		case op.Input.(input).command == nil:
			reads++
		}
	}
	return unknown, refused, reads
}

func (h *history) check(t *testing.T) {
	t.Helper()
	unknown, refused, reads := h.count()
	began := time.Now()
	result := h.judge()
	t.Logf("%d operations, %d of them reads, %d refused, %d of unknown outcome; judged in %v: %s", len(h.ops), reads, refused, unknown, time.Since(began).Round(time.Millisecond), result)
	if !h.varied() {
		t.Errorf("the history says too little")
	}
	switch result {
	case porcupine.Illegal:
		t.Errorf("what the nodes saw can't have happened one after the other:\n%s", h.explain())
	case porcupine.Unknown:
		t.Errorf("not decided within %v: the history has too many open ends", judgeLimit)
	}
}

// grants checks that no node was ever without the right to go on.
func (h *history) grants(t *testing.T, ttl time.Duration) {
	t.Helper()
	limit := ttl
	if len(h.plain) > 0 {
		lag, _ := longest(h.plain)
		limit = max(ttl, 2*lag)
		t.Logf("%d plain writes, the next one known at the latest %v after one was sent", len(h.plain), lag.Round(time.Millisecond))
	}
	for node, renewals := range h.renewals {
		worst, at := longest(renewals)
		t.Logf("%s: %d beats, the next one known at the latest %v after one was sent, at %v", node, len(renewals), worst.Round(time.Millisecond), at.Round(time.Millisecond))
		if worst > limit {
			t.Errorf("%s: a grant of %v ran out: the next beat was known %v after the last was sent", node, ttl, worst)
		}
	}
}

// longest is the longest time from when one was sent until the next was known, and when that began.
func longest(of []granted) (worst, at time.Duration) {
	for i := 1; i < len(of); i++ {
		if gap := of[i].known - of[i-1].sent; gap > worst {
			worst, at = gap, of[i-1].sent
		}
	}
	return worst, at
}
