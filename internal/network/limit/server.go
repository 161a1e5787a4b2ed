package limit

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxClients = 1024
	// Without these rates a thousand busy clients are a thousand runnable goroutines, and the one
	// that renews the lease waits behind them for seconds.
	connectionsPerSecond = 1000
	requestsPerSecond    = 2000
	burst                = 32
	// sendBuffer bounds the kernel memory of a client that doesn't read. The connections between
	// the nodes draw on the same budget (tcp_mem).
	sendBuffer = 64 << 10
)

// Clients is how many connections one HTTP listener may have. All listeners together leave more
// than half of the descriptors to the rest of the daemon.
func Clients() int { return int(min(maxClients, descriptors()/8)) }

// Server limits the connections of an HTTP server and the rate of its requests. Clients above the
// rate wait. A new connection above the limit replaces an old one, see [Pool].
func Server(s *http.Server, clients int, log *slog.Logger) {
	pool := &Pool{Max: clients, PreferNew: true}
	connections, requests := rate.NewLimiter(connectionsPerSecond, burst), rate.NewLimiter(requestsPerSecond, burst)
	warning := &rate.Sometimes{Interval: time.Minute}
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		time.Sleep(connections.Reserve().Delay()) // this runs in the loop that accepts
		limitSendBuffer(c)
		if closed := pool.Add(c); closed != nil {
			warning.Do(func() {
				log.Warn("too many connections; closing the oldest", "listen", c.LocalAddr(), "limit", clients, "remote", closed.RemoteAddr())
			})
		}
		return context.WithValue(ctx, pinKey{}, func(pinned bool) { pool.pin(c, pinned) })
	}
	s.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateIdle:
			pool.pin(c, false)
		case http.StateClosed:
			pool.Remove(c)
		}
	}
	next := s.Handler
	s.DisableGeneralOptionsHandler = true // it would bypass the rate
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(requests.Reserve().Delay())
		next.ServeHTTP(w, r)
	})
}

type pinKey struct{}

// Pin keeps [Server] from closing a request's connection before the answer is sent.
func Pin(r *http.Request) {
	if pin, ok := r.Context().Value(pinKey{}).(func(bool)); ok {
		pin(true)
	}
}

func limitSendBuffer(c net.Conn) {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetWriteBuffer(sendBuffer) // fails only for a closed connection
	}
}

// MaxHandshakes is how many connections to a port between the nodes may be unauthenticated.
const MaxHandshakes = 64

// Handshakes limits the connections of an HTTPS server that have not sent a request yet.
func Handshakes(s *http.Server) {
	pool := &Pool{Max: MaxHandshakes}
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateNew {
			pool.Add(c)
		} else {
			pool.Remove(c)
		}
	}
}
