package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// Peek reads the ledgers that the other nodes lead, without a disk or a port of its own. There are
// two while some nodes have left a ledger for an imported one. The ledger with the id except is
// left out. The error says why there is none.
func Peek(ctx context.Context, o Options, except string) ([]arbiter.Record, error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var records []arbiter.Record
	errs := map[string]error{}
	for _, peer := range o.others() {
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
		return nil, fmt.Errorf("no other node leads a ledger%s", because(errs))
	}
	return records, nil
}

func peekAt(ctx context.Context, o Options, peer, except string) (arbiter.Record, error) {
	var a wire.Agreed
	err := visit(ctx, o, peer, func(link *wire.Link, i introduction) error {
		if !i.Leads || i.Ledger == except {
			return errors.New("it doesn't lead")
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
	for _, peer := range o.others() {
		wg.Go(func() {
			_ = visit(ctx, o, peer, func(_ *wire.Link, i introduction) error { // no daemon listens before the first import
				if strings.HasPrefix(i.Ledger, importedFrom(seal)) {
					found.Store(true)
				}
				return nil
			})
		})
	}
	wg.Wait()
	return found.Load()
}

// visit connects to a peer, and calls ask with what that says of itself.
func visit(ctx context.Context, o Options, peer string, ask func(*wire.Link, introduction) error) error {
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
	var i introduction
	if err := link.Call(ctx, wire.AskHello, nil, &i); err != nil {
		return err
	}
	return ask(link, i)
}

// ClusterOf names the cluster in whose ledger the disk in a state directory has taken part. It is ""
// when the disk has taken part in none. It changes nothing, and fails while a node uses the disk.
func ClusterOf(dir string) (cluster string, err error) {
	path := filepath.Join(dir, "raft", "raft.db")
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return "", nil
	}
	if err := sound(path); err != nil {
		return "", err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: lockWait}})
	if err != nil {
		return "", err
	}
	s := &store{bolt: bolt}
	defer func() { err = errors.Join(err, s.close()) }()
	if ledger, err := s.ledger(); err != nil || ledger == "" {
		return "", err
	}
	raw, err := s.get(keyDisk)
	if err == nil {
		err = json.Unmarshal(raw, &s.disk)
	}
	return s.disk.Cluster, err
}
