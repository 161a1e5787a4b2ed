package remote

import (
	"context"
	"encoding/base64"
	"fmt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// Import replaces this cluster's ledger, if that is empty or sealed, by a record that
// [arbiter.Imported] made. Its results are those of [Ledger.Propose], and it may be repeated: see [arbiter.Import].
func (l *Ledger) Import(ctx context.Context, r arbiter.Record) (arbiter.Record, error) {
	cmd := arbiter.Import{Node: l.o.Node, Record: r}
	data := arbiter.Encode(cmd)
	err := fits(data)
	if err == nil {
		_, err = l.Read(ctx) // arbiters that don't serve this cluster say why
	}
	if err != nil {
		return arbiter.Record{}, fmt.Errorf("%v: %w: %w", cmd, arbiter.ErrNotProposed, err)
	}
	// A slow answer is waited for: a large record takes longer than an attempt at a harmless request.
	a, err := l.repeat(ctx, false, l.o.TTL, wire.AskPropose, wire.Proposal{Command: data})
	switch {
	case wire.Refused(err): // an arbiter can't read the command, or its version is not in force among them
		return arbiter.Record{}, fmt.Errorf("%v: the arbiters accept no import: upgrade all arbiters to this release first: %w", cmd, err)
	case err != nil:
		return arbiter.Record{}, fmt.Errorf("%v: %w", cmd, err)
	case a.Refusal != nil:
		return a.Record, a.Refusal
	}
	return a.Record, nil
}

// fits says why arbiters would not read a command.
func fits(command []byte) error {
	const envelope = 256 // bytes of a request beside its command
	if size := base64.StdEncoding.EncodedLen(len(command)) + envelope; size > wire.MaxRequest {
		return fmt.Errorf("the export has %d KiB when compressed, and arbiters accept %d KiB: keep this ledger in raft or etcd", size>>10, wire.MaxRequest>>10)
	}
	_, err := arbiter.Decode(command)
	return err
}
