package arbitertest

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Fabric is a network in memory, for clusters that live in virtual time (testing/synctest). Its wires can be cut, in
// one direction or both. A cut wire swallows what is sent, like a dead switch: nobody is told.
type Fabric struct {
	mu        sync.Mutex
	listeners map[string]*listener
	cuts      map[[2]string]bool // from, to
	cables    map[*cable]struct{}
}

// NewFabric is a network on which nobody listens yet.
func NewFabric() *Fabric {
	return &Fabric{listeners: map[string]*listener{}, cuts: map[[2]string]bool{}, cables: map[*cable]struct{}{}}
}

// Cut swallows everything from one host to another.
func (f *Fabric) Cut(from, to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cuts[[2]string{from, to}] = true
}

// Heal mends every wire, or those of some hosts.
func (f *Fabric) Heal(hosts ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(hosts) == 0 {
		clear(f.cuts)
	}
	for _, h := range hosts {
		for pair := range f.cuts {
			if pair[0] == h || pair[1] == h {
				delete(f.cuts, pair)
			}
		}
	}
}

// Close closes what cut wires have left half open.
func (f *Fabric) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c := range f.cables {
		c.Conn.Close()
	}
}

type listener struct {
	host  string
	net   *Fabric
	queue chan net.Conn
	once  sync.Once
	done  chan struct{}
}

// Listen is a host's one port.
func (f *Fabric) Listen(host string) net.Listener {
	l := &listener{host: host, net: f, queue: make(chan net.Conn), done: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listeners[host] = l
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.done)
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		if l.net.listeners[l.host] == l {
			delete(l.net.listeners, l.host)
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return host(l.host) }

type host string

func (host) Network() string  { return "fabric" }
func (h host) String() string { return string(h) }

// Dialer dials from a host. Addresses are HOST:PORT, with any port.
func (f *Fabric) Dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		to, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		f.mu.Lock()
		l, cut := f.listeners[to], f.cuts[[2]string{from, to}] || f.cuts[[2]string{to, from}]
		f.mu.Unlock()
		if cut {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if l == nil {
			return nil, errors.New("connection refused")
		}
		here, there := f.connect(from, to)
		select {
		case l.queue <- there:
			return here, nil
		case <-l.done:
			here.Close()
			return nil, errors.New("connection refused")
		case <-ctx.Done():
			here.Close()
			return nil, ctx.Err()
		}
	}
}

// cable is one end of a connection.
type cable struct {
	net.Conn
	net      *Fabric
	from, to string

	mu     sync.Mutex
	dead   bool // something was lost on the way, so nothing later can arrive
	closed bool // while the wire was cut
}

func (f *Fabric) connect(from, to string) (here, there *cable) {
	a, b := net.Pipe()
	here, there = &cable{Conn: a, net: f, from: from, to: to}, &cable{Conn: b, net: f, from: to, to: from}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cables[here], f.cables[there] = struct{}{}, struct{}{}
	return here, there
}

func (c *cable) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	cut := c.net.cuts[[2]string{c.from, c.to}]
	c.net.mu.Unlock()
	c.mu.Lock()
	c.dead = c.dead || cut
	dead := c.dead
	c.mu.Unlock()
	if dead {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// Close tells the other end only over an uncut wire.
func (c *cable) Close() error {
	c.net.mu.Lock()
	cut := c.net.cuts[[2]string{c.from, c.to}]
	delete(c.net.cables, c)
	c.net.mu.Unlock()
	if cut {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.closed = true
		return c.Conn.SetDeadline(time.Unix(1, 0)) // only this end notices
	}
	return c.Conn.Close()
}

// SetDeadline implements net.Conn. It doesn't bring a closed end back to life.
func (c *cable) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	return c.Conn.SetDeadline(t)
}
