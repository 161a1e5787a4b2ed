package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

// The network between the members carries requests and promises. It fails apart from the way to the
// ledger, and draws from [World.peers] alone, so histories without failsafe stay as they were.

// peering says until which true instants a node's messages to and from other members are disturbed.
type peering struct {
	mute, deaf time.Duration // what it sends, or what is sent to it, is lost
	slow       time.Duration // what it sends is late by lag
	lag        time.Duration
}

// The directions in which a node can be cut off.
const (
	bothWays = iota
	inbound
	outbound
	directions
)

// isolate parts a node from the other members.
func (w *World) isolate(n *Node, how int, long time.Duration) {
	w.log("%s: cut off from the members (out %v, in %v) for %v", n.name, how != inbound, how != outbound, long)
	if how != inbound {
		n.peering.mute = w.now + long
	}
	if how != outbound {
		n.peering.deaf = w.now + long
	}
}

// delay makes a node's messages to other members late.
func (w *World) delay(n *Node, lag, long time.Duration) {
	w.log("%s: what it sends to members is late by %v, for %v", n.name, lag, long)
	n.peering.slow, n.peering.lag = w.now+long, lag
}

// pass carries a message from one member to another, or loses it.
func (w *World) pass(from, to *Node, arrive func()) {
	upTo := func(limit time.Duration) time.Duration { return time.Duration(w.peers.Int64N(int64(limit))) }
	long := 100*time.Microsecond + upTo(5*time.Millisecond)
	switch x := w.peers.IntN(100); {
	case w.now < from.peering.mute || w.now < to.peering.deaf:
		return
	case w.now < from.peering.slow:
		long += from.peering.lag
	case w.prompt() || x < 88:
	case x < 96:
		long += upTo(300 * time.Millisecond)
	case x < 98:
		long += upTo(3 * w.plan.TTL)
	default:
		return
	}
	if long > w.plan.TTL {
		w.audit.met[laterThanALease]++
	}
	w.after(long, arrive)
}

var errNoListener = errors.New("connection refused")

// failsafe reports whether the process asks for promises, and gives them.
func (p *Process) failsafe() bool { return p.n.w.plan.Failsafe && !p.file.keyOff }

// askSuccessor is [daemon.Options.AskSuccessor]. A request may reach the successor after its sender has given up.
func (p *Process) askSuccessor(ctx context.Context, node string, r claim.PromiseRequest) (claim.Promise, error) {
	var (
		answer claim.Promise
		failed error
	)
	w, sent := p.n.w, p.clock()
	err := p.wait(ctx, "asks", node, func(done func()) {
		successor := w.nodes[slices.IndexFunc(w.nodes, func(n *Node) bool { return n.name == node })]
		reply := func(promise claim.Promise, err error) {
			w.log("%s: answers the request of %s from %v ago: %+v%s", node, p.n.name, p.n.read()-sent, promise, because(err))
			given := err == nil && promise.Refusal == ""
			if given {
				w.audit.promised(successor, p, sent)
			} else if err == nil {
				w.audit.met[promiseRefused]++
			}
			w.pass(successor, p.n, func() {
				if given && !p.dead.Load() {
					w.audit.promiseArrived(successor, p, sent)
				}
				answer, failed = promise, err
				done()
			})
		}
		w.pass(p.n, successor, func() { successor.serveRequest(r, reply) })
	})
	if err != nil {
		return claim.Promise{}, err
	}
	return answer, failed
}

// serveRequest hands a request to the node's daemon. Reply is called at most once.
func (n *Node) serveRequest(r claim.PromiseRequest, reply func(claim.Promise, error)) {
	switch p := n.process; {
	case !n.running:
	case p == nil:
		reply(claim.Promise{}, errNoListener)
	default:
		if p.paused {
			n.w.audit.met[successorFrozen]++
		}
		p.hand(func() {
			go func() {
				promise, err := p.Promise(p.lifetime, r)
				p.tell("promises", func() { reply(promise, err) })
			}()
		})
	}
}
