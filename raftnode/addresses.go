package raftnode

import (
	"context"
	"maps"
	"net"
	"slices"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// openBook loads the addresses at which the nodes answered last. If that fails, only the file's
// addresses are used.
func openBook(cfg *nodeconf.Config, store *disk.Store) *paths.Book {
	file := map[string]string{}
	for _, p := range cfg.Peers {
		file[p.Name] = p.Address
	}
	known, err := store.Addresses()
	if err != nil {
		cfg.Log.Warn("could not read the nodes' previous addresses; using only those in the configuration", "err", err)
	}
	// A fault must outlast a peer's report, which is up to 4 heartbeats old.
	return paths.NewBook(cfg.Self, file, known, 6*cfg.Heartbeat)
}

// addressKeeper keeps the nodes connected while an address changes.
//
// The nodes' files change one after the other, and one of them may have a mistake. So each node
// saves where the others answered last, and its port dials there while the file's address fails.
// The node also listens at its own former address until all others reach it at the new one. A peer
// must prove its name at either address.
type addressKeeper struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	store    *disk.Store
	monitor  *disk.StallMonitor
	book     *paths.Book
	port     *transport.Port
	handlers transport.Handlers
	listen   func(ctx context.Context, address string) (net.Listener, error)
	spawn    func(func()) // runs a goroutine that the node waits for

	saved map[string]string // the book's addresses at the start, or at the last save
}

// run probes the file's address of each node that is reached at its former one, and saves the
// changes. It returns once all nodes have answered at the file's addresses, because that is final.
func (k *addressKeeper) run(ctx context.Context) {
	stopListening := k.listenAtFormer(ctx)
	defer stopListening()
	for ; ctx.Err() == nil && k.state.Ended() == nil; wire.Pause(ctx, nil, k.cfg.Pace) {
		if known := k.book.Known(); !maps.Equal(known, k.saved) {
			k.saved = known
			// The stall monitor reports a failure, as for any other write.
			_ = k.monitor.Write("addresses", func() error { return k.store.SetAddresses(known) })
		}
		if !slices.ContainsFunc(k.cfg.Peers, func(p nodeconf.Peer) bool { return k.saved[p.Name] != p.Address }) {
			return
		}
		if k.book.Former(k.cfg.Self) == "" {
			stopListening()
		}
		for _, peer := range k.cfg.Others() {
			if k.book.Former(peer) != "" {
				_ = k.port.Probe(ctx, peer) // the port records a success in the book
			}
		}
	}
}

// listenAtFormer accepts connections at this node's former address, if the host still has it.
func (k *addressKeeper) listenAtFormer(ctx context.Context) (stop func()) {
	former := k.book.Former(k.cfg.Self)
	if former == "" {
		return func() {}
	}
	ln, err := k.listen(ctx, former)
	if err != nil {
		k.cfg.Log.Info("could not listen on this node's previous address", "address", former, "err", err)
		k.book.Confirm(k.cfg.Self)
		return func() {}
	}
	k.cfg.Log.Info("also listening on this node's previous address, until all nodes use the new one", "address", former)
	k.spawn(func() { k.port.AcceptOn(ctx, ln, k.handlers) })
	return func() { ln.Close() }
}
