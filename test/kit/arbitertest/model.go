package arbitertest

import (
	"fmt"
	"hash/maphash"

	"github.com/anishathalye/porcupine"

	"github.com/solevip/solevip/arbiter"
)

// state of the model. Commands of unknown outcome that had no effect are put after the end, so that
// porcupine needn't try them everywhere.
type state struct {
	*content
	ended bool
}

// content is a record, and its text to compare by. A model has one for each text.
type content struct {
	record   arbiter.Record
	text     string
	outcomes map[int]outcome // by the operation's number
}

// outcome is what a command makes of a record.
type outcome struct {
	after *content
	err   error
}

// model is the ledger as one thing that does one command after the other. Porcupine reaches the same
// record in very many orders, so each command is applied to each record only once.
type model map[string]*content

// newModel returns the model for one history.
func newModel() porcupine.Model {
	m, seed := model{}, maphash.MakeSeed()
	return (&porcupine.NondeterministicModel{
		Init: func() []any { return []any{state{content: m.intern(arbiter.Record{})}} },
		Step: func(was, in, out any) []any { return m.step(was.(state), in.(input), out.(output)) },
		Hash: func(s any) uint64 { return maphash.Comparable(seed, s.(state)) },
		DescribeOperation: func(in, out any) string {
			i, o := in.(input), out.(output)
			return fmt.Sprintf("%s: %v -> %q unknown=%v", i.node, i.command, o.code, o.unknown)
		},
	}).ToModel()
}

func (m model) intern(r arbiter.Record) *content {
	text := canon(r)
	if m[text] == nil {
		m[text] = &content{record: r, text: text, outcomes: map[int]outcome{}}
	}
	return m[text]
}

func (m model) apply(c *content, i input) outcome {
	o, known := c.outcomes[i.number]
	if !known {
		next, err := arbiter.Apply(c.record, i.command)
		o = outcome{m.intern(next), err}
		c.outcomes[i.number] = o
	}
	return o
}

// step is the states that the ledger can be in after an operation with this output; none when it
// can't have had it.
func (m model) step(s state, i input, o output) []any {
	switch {
	case i.end:
		s.ended = true
		return []any{s}
	case s.ended && !o.unknown, !s.ended && i.command == nil && o.record != s.text:
		return nil
	case s.ended, i.command == nil:
		return []any{s}
	}
	applied := m.apply(s.content, i)
	after := state{content: applied.after}
	switch {
	case i.maybe && applied.err != nil:
		return []any{s}
	case i.maybe:
		return []any{s, after}
	case arbiter.RefusedAs(applied.err) != o.code: // "" of what was carried out, and of what is unknown
		return nil
	}
	return []any{after}
}
