package transport

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/network/limit"
	"github.com/solevip/solevip/internal/text/printable"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

// handshakes limits the file descriptors and log lines that unauthenticated connections can use.
type handshakes struct {
	limit.Pool

	mu     sync.Mutex
	since  time.Time // when the counts below began
	total  int
	logged map[netip.Addr][]string
}

// These constants limit the log lines per minute, and the bytes of an error, which may quote the
// sender.
const (
	linesPerSender = 3
	linesInAll     = 20
	maxRefusal     = 1024
)

// handshakesBySender returns a function that picks the limits for a connection. The addresses of
// the cluster's nodes have separate limits, so that other senders can never lock a node out.
func handshakesBySender(peers []nodeconf.Peer) func(net.Conn) *handshakes {
	nodes := &handshakes{Pool: limit.Pool{Max: limit.MaxHandshakes}}
	others := &handshakes{Pool: limit.Pool{Max: limit.MaxHandshakes}}
	isNode := map[netip.Addr]bool{}
	for _, p := range peers {
		if a, err := netip.ParseAddrPort(p.Address); err == nil {
			isNode[a.Addr()] = true
		}
	}
	return func(c net.Conn) *handshakes {
		if isNode[limit.Sender(c)] {
			return nodes
		}
		return others
	}
}

// logRefusal logs why a connection was refused, within the limits of the log.
func (h *handshakes) logRefusal(log *slog.Logger, c net.Conn, why string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.since) >= time.Minute {
		h.since, h.total, h.logged = time.Now(), 0, map[netip.Addr][]string{}
	}
	sender := limit.Sender(c)
	why = printable.Shorten(why, maxRefusal)
	if seen := h.logged[sender]; h.total >= linesInAll || len(seen) >= linesPerSender || slices.Contains(seen, why) {
		return
	}
	h.total++
	h.logged[sender] = append(h.logged[sender], why)
	log.Warn("rejected a connection to the cluster port", "remote", c.RemoteAddr().String(), "err", why)
}
