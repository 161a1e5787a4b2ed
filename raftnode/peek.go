package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
)

// Peek reads the ledgers that the other nodes lead, without a disk or a port of its own. There are
// two while some nodes have left a ledger for an imported one. The ledger with the id except is
// left out. The error says why there is none.
func Peek(ctx context.Context, o Options, except string) ([]arbiter.Record, error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var records []arbiter.Record
	errs := map[string]error{}
	for _, peer := range o.untimed().Others() {
		wg.Go(func() {
			r, err := peekAt(ctx, o, peer, except)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[peer] = err
				return
			}
			records = append(records, r)
		})
	}
	wg.Wait()
	if len(records) == 0 {
		return nil, fmt.Errorf("no other node is a Raft leader%s", hello.Explain(errs))
	}
	return records, nil
}

func peekAt(ctx context.Context, o Options, peer, except string) (arbiter.Record, error) {
	var a wire.Agreed
	err := visit(ctx, o, peer, func(link *wire.Link, i hello.Answer) error {
		if !i.Leads || i.Ledger == except {
			return errors.New("not the Raft leader")
		}
		return link.Call(ctx, wire.AskRead, nil, &a)
	})
	return a.Record, err
}

// ImportedByPeer reports whether another node runs in a ledger that began from the export with this
// seal. It needs no leader: the stop of a holder often causes an election.
func ImportedByPeer(ctx context.Context, o Options, seal string) bool {
	var found atomic.Bool
	var wg sync.WaitGroup
	for _, peer := range o.untimed().Others() {
		wg.Go(func() {
			// An error is expected, because no daemon listens before the first import.
			_ = visit(ctx, o, peer, func(_ *wire.Link, i hello.Answer) error {
				if disk.ImportedFrom(i.Ledger, seal) {
					found.Store(true)
				}
				return nil
			})
		})
	}
	wg.Wait()
	return found.Load()
}

// visit connects to a peer, and calls ask with the link and the peer's description of itself.
func visit(ctx context.Context, o Options, peer string, ask func(*wire.Link, hello.Answer) error) error {
	c, err := dialOnce(ctx, o, peer)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer c.Close()
	link := wire.NewLink(wire.LinkOptions{
		Peer: peer, Dial: func(context.Context) (net.Conn, error) { return c, nil },
		Go: func(f func()) bool { wg.Go(f); return true }, Quiet: func() time.Duration { return wire.GreetLimit },
	})
	var i hello.Answer
	if err := link.Call(ctx, wire.AskHello, nil, &i); err != nil {
		return err
	}
	return ask(link, i)
}
