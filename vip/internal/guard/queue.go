package guard

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
)

const queuePrefix = "queue_"

// QueueGroup is the netfilter log group for a port's SYNs. The port's own number is its screen's.
func QueueGroup(port uint16) uint16 { return ^port }

// queueChain comes after the node's firewall, which would trust the daemon's copy of a SYN.
func queueChain(l *layout, port uint16) *nftables.Chain {
	return baseChain(l.inet, queuePrefix+strconv.Itoa(int(port)), unix.NF_INET_LOCAL_IN, afterNAT)
}

// Queues manages the rules that copy a port's connection attempts to the daemon.
type Queues struct{ p *Ports }

// Start stops the connection attempts from other machines, and copies them to [QueueGroup]. That
// lasts until End, or the next installation.
func (q Queues) Start(addrs []netip.Addr, port uint16) error {
	var b batch
	c := queueChain(q.p.layout, port)
	b.emptyChain(c)
	for _, a := range addrs {
		b.addRule(c, slices.Concat(
			addressedTo(a), fromNetwork(), tcpPort(header.TCPTargetPort, port), connectionAttempt(),
			[]expr.Any{
				&expr.Log{Key: 1 << unix.NFTA_LOG_GROUP, Group: QueueGroup(port)},
				&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop},
			}))
	}
	return q.p.commit(c, &b)
}

// End undoes Start. If that fails, the next [Guard.Check] reports the tables as altered.
func (q Queues) End(port uint16) {
	var b batch
	b.deleteChain(queueChain(q.p.layout, port))
	if err := q.p.conn.commit(&b); err != nil && !errors.Is(err, ErrGone) {
		q.p.baseline.invalidate()
	}
}
