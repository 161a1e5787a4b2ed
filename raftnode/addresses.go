package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/paths"
)

// A node whose address changes.
//
// The files of the nodes change one after the other, and one of them may have a mistake. So each
// node keeps on its disk where the others answered last, and connects there while the file's address
// fails. It also listens at its own former address until all others reach it at the new one.
// Whoever answers must prove its name, as at any address.

// keyAddresses has the address at which each node answered last.
var keyAddresses = []byte("solevip/addresses")

// openBook reads where the nodes answered last. Without that the file's addresses must do.
func openBook(opt *Options, s *store, t Timing) *paths.Book {
	file, known := map[string]string{}, map[string]string{}
	for _, p := range opt.Peers {
		file[p.Name] = p.Address
	}
	raw, err := s.get(keyAddresses)
	if raw != nil {
		err = json.Unmarshal(raw, &known)
	}
	if err != nil {
		opt.Log.Warn("the nodes' former addresses can't be read; only the file's are used", "err", err)
	}
	return paths.NewBook(opt.Self, file, known, 6*t.Heartbeat) // a report is up to 4 heartbeats old
}

// tendAddresses tries the file's address of each node that is reached at its former one, and saves
// what has changed. It ends when all nodes have answered at the file's addresses: that is final.
func (n *Node) tendAddresses(ctx context.Context, saved map[string]string) {
	stopListening := n.listenAtFormer(ctx)
	defer stopListening()
	for ; ctx.Err() == nil && n.ended() == nil; wire.Pause(ctx, nil, n.timing.Pace) {
		if known := n.book.Known(); !maps.Equal(known, saved) {
			saved = known
			raw, _ := json.Marshal(known) // it is a map of strings
			// The watchdog reports a failure, as of any write.
			_ = n.guard.write("addresses", func() error { return n.store.bolt.Set(keyAddresses, raw) })
		}
		if !slices.ContainsFunc(n.opt.Peers, func(p Peer) bool { return saved[p.Name] != p.Address }) {
			return
		}
		if n.book.Former(n.opt.Self) == "" {
			stopListening()
		}
		for _, peer := range n.opt.others() {
			if n.book.Former(peer) != "" {
				n.callBack(ctx, peer)
			}
		}
	}
}

// listenAtFormer accepts connections at this node's former address, if the machine still has it.
func (n *Node) listenAtFormer(ctx context.Context) (stop func()) {
	former := n.book.Former(n.opt.Self)
	if former == "" {
		return func() {}
	}
	ln, err := n.opt.listen(ctx, former)
	if err != nil {
		n.log.Info("not listening at this node's former address", "address", former, "err", err)
		n.book.Confirm(n.opt.Self)
		return func() {}
	}
	n.log.Info("listening at this node's former address too, until all nodes use the new one", "address", former)
	n.wg.Go(func() { n.port.acceptOn(ctx, ln) })
	return func() { ln.Close() }
}

// dial opens a stream to a node, or to a server id for Raft: at the file's address, or at the former
// one if that answers first. The file's address has a head start.
func (p *port) dial(ctx context.Context, kind byte, to string) (net.Conn, error) {
	name := nameOf(to)
	former := p.book.Former(name)
	if former == "" {
		return p.dialFile(ctx, kind, to)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var c net.Conn
	var err error
	tried := make(chan struct{})
	go func() {
		defer close(tried)
		if c, err = p.dialFile(ctx, kind, to); err == nil {
			cancel()
		}
	}()
	wire.Pause(ctx, tried, p.beat/5)
	other, otherErr := p.open(ctx, kind, to, name, func(ctx context.Context) (net.Conn, error) {
		return p.dialFormer(ctx, name, former)
	})
	if otherErr == nil {
		cancel()
	}
	<-tried
	switch {
	case otherErr != nil:
		return c, err
	case err != nil:
		return other, nil
	}
	other.Close()
	return c, nil
}

// dialFile opens a stream at the file's address. When the node answers there, the connections to
// its former address end: another machine of its name may still run at that one.
func (p *port) dialFile(ctx context.Context, kind byte, to string) (net.Conn, error) {
	name := nameOf(to)
	c, err := p.open(ctx, kind, to, name, p.at(p.opt.peer(name).Address))
	if err == nil {
		p.book.Confirm(name)
		p.formerConns(name).Close()
	}
	return c, err
}

func (p *port) dialFormer(ctx context.Context, name, address string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	raw, err := p.opt.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c, open := p.formerConns(name).Add(raw)
	if !open {
		return nil, errors.New("it has a new address")
	}
	return c, nil
}

func (p *port) formerConns(name string) *wire.Conns {
	conns, _ := p.atFormer.LoadOrStore(name, new(wire.Conns))
	return conns.(*wire.Conns)
}

// notePaths takes the answers of all peers that gave one, and logs the faults that have lasted.
func (n *Node) notePaths(ctx context.Context, peers map[string]introduction) {
	reports := map[string]paths.Report{}
	for name, i := range peers {
		reports[name] = i.Paths
	}
	to, _ := n.leader.route()
	var leader introduction
	if to.via != "" {
		leader, _ = n.helloBy(ctx, to) // without an answer there is no report
	}
	n.book.Round(time.Now(), reports, to.leader, leader.Paths)
	if all := n.book.Problems(); len(all) > 0 && n.said.ok("paths") {
		for _, p := range all {
			n.log.Warn("a connection between two nodes fails", "problem", p.String())
		}
	}
}
