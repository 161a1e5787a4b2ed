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
func (l *layout) queueChain(port uint16) *nftables.Chain {
	return baseChain(l.inet, queuePrefix+strconv.Itoa(int(port)), unix.NF_INET_LOCAL_IN, afterNAT)
}

// QueueSYNs stops the connection attempts from other machines, and copies them to [QueueGroup]. That
// lasts until EndQueue, or the next installation.
func (p *Ports) QueueSYNs(addrs []netip.Addr, port uint16) error {
	var b batch
	c := p.layout.queueChain(port)
	b.emptyChain(c)
	for _, a := range addrs {
		b.addRule(c, slices.Concat(
			addressedTo(a), fromNetwork(), tcpPort(header.TCPTargetPort, port), connectionAttempt(),
			[]expr.Any{
				&expr.Log{Key: 1 << unix.NFTA_LOG_GROUP, Group: QueueGroup(port)},
				&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop},
			}))
	}
	return p.commit(c, &b)
}

// EndQueue undoes QueueSYNs. If that fails, the next [Guard.Check] reports the tables as altered.
func (p *Ports) EndQueue(port uint16) {
	var b batch
	b.deleteChain(p.layout.queueChain(port))
	if err := p.conn.commit(&b); err != nil && !errors.Is(err, ErrGone) {
		p.baseline.invalidate()
	}
}
