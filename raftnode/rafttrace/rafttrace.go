// Package rafttrace lets this module's simulations stand between a Raft node and its disk. A trace
// travels in the context of raftnode.Start, so the node's public options have nothing for tests.
// The program itself never sets one.
package rafttrace

import (
	"context"
	"io"
)

// Trace is what a node calls. All fields must be set.
type Trace struct {
	// Opened gets the log's file. A node whose disk failed leaves it open until the process ends.
	Opened func(file io.Closer)
	// Write performs each write of entries, terms and votes by calling do. It may take its time.
	Write func(do func() error) error
	// Leads reports that the node appends an entry of a term as the leader.
	Leads func(term uint64)
}

type key struct{}

// With returns a context that carries a trace.
func With(ctx context.Context, t *Trace) context.Context { return context.WithValue(ctx, key{}, t) }

// From returns a context's trace, or nil.
func From(ctx context.Context) *Trace {
	t, _ := ctx.Value(key{}).(*Trace)
	return t
}
