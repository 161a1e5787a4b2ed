package clientlist

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/set"
)

// Receive serves a session of an authenticated member, until it or ctx ends, or that member begins
// another one.
func (k *Keeper) Receive(ctx context.Context, node string, conn net.Conn) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	list := k.beginSession(node, end)
	for conn.SetDeadline(time.Time{}) == nil {
		var m message
		if wire.Read(conn, &m, maxMessage) != nil {
			return
		}
		r := k.apply(ctx, list, m)
		if conn.SetDeadline(time.Now().Add(exchangeTime)) != nil || wire.Write(conn, r, maxMessage) != nil {
			return
		}
	}
}

func (k *Keeper) beginSession(node string, end func()) *copiedList {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := k.copies[node]
	if list == nil {
		list = &copiedList{byVIP: map[netip.Addr]map[Connection]bool{}}
		k.copies[node] = list
	} else {
		list.end()
	}
	list.renewed, list.end = map[netip.Addr]bool{}, end
	return list
}

func (k *Keeper) apply(session context.Context, list *copiedList, m message) (r reply) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if session.Err() != nil {
		return r
	}
	list.heard = time.Now()
	if claims := slices.DeleteFunc(m.Claims, k.o.Kernel.Serves); len(claims) > 0 {
		r.Claimed = k.surrender(set.Of(claims), perMessage)
	}
	for _, c := range m.Closed {
		list.remove(c)
	}
	for _, c := range k.protected(m.Opened) {
		list.add(c)
	}
	var late []Connection // sent to the previous holder after this node's announcement
	for _, c := range k.protected(m.Waiting) {
		if k.o.Kernel.Serves(c.Local.Addr()) {
			late = append(late, c)
		} else {
			k.waiting.add(time.Now(), c)
		}
	}
	k.start(batch{all: late, rounds: attemptRounds})
	return r
}

// protected drops the connections of addresses that this node can't hold.
func (k *Keeper) protected(all []Connection) []Connection {
	return slices.DeleteFunc(all, func(c Connection) bool { return !k.o.Kernel.Protects(c.Local.Addr()) })
}
