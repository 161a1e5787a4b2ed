package ledgers

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

// conn is one end of a TCP connection. It has one reader at a time, and a write never waits.
type conn struct {
	p       *process
	peer    *conn
	dialled bool // this end did

	in       []segment // on their way here, or unread
	unsent   []segment // they wait for the next retransmission
	err      error     // of every further call; nil while it is open
	closing  bool
	deadline time.Time // of reads
	wake     chan struct{}
	timeout  *time.Timer // runs while the peer is out of reach
	// unacked is when the oldest segment left whose acknowledgement is lost; 0: none. From its
	// time-out on, TCP repeats that segment and sends no new one.
	unacked time.Duration
	stream  stream
}

// segment is one write, or the end of all writes.
type segment struct {
	data []byte
	end  error
	at   time.Duration // it arrives no earlier
}

// firstRetransmission is Linux's least time-out. Each further one is twice as long.
const firstRetransmission = 200 * time.Millisecond

// passes reports whether a packet from this end gets to the other machine.
func (c *conn) passes() bool {
	to := c.peer.p.machine
	return c.p.w.net.open(c.p.machine, to) && !(c.dialled && slices.Contains(to.closed, drops))
}

func (c *conn) send(s segment) {
	if c.unsent = append(c.unsent, s); len(c.unsent) == 1 {
		c.transmit(firstRetransmission)
	}
}

func (c *conn) transmit(again time.Duration) {
	w := c.p.w
	switch {
	case len(c.unsent) == 0, w.over, c.p.boot != c.p.machine.boot():
		return
	case !c.passes(), !c.peer.passes() && (c.peer.err != nil || c.unacked > 0 && w.now() >= c.unacked+firstRetransmission):
		w.after(again, func() { c.transmit(min(2*again, 2*time.Minute)) })
		return
	case c.peer.err != nil:
		c.receive(segment{end: syscall.ECONNRESET, at: w.now() + soundDelay})
	default:
		if c.peer.passes() {
			c.unacked = 0
		} else if c.unacked == 0 {
			c.unacked = w.now()
		}
		for _, s := range c.unsent {
			s.at = max(s.at, w.now()+w.net.delay(c.p.machine, c.peer.p.machine))
			c.peer.receive(s)
		}
	}
	c.unsent = nil
}

func (c *conn) receive(s segment) {
	if len(s.data) > 0 || s.end != nil {
		c.in = append(c.in, s)
		c.stir()
	}
}

// stir has the reader look again.
func (c *conn) stir() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// fail makes this end useless.
func (c *conn) fail(err error) {
	n := &c.p.w.net
	c.err, c.in = cmp.Or(c.err, err), nil
	n.conns = slices.DeleteFunc(n.conns, func(o *conn) bool { return o == c })
	c.stir()
}

// abort ends this end without a word to the other.
func (c *conn) abort(err error) {
	c.unsent = nil
	c.fail(err)
}

func (c *conn) close() {
	if c.err == nil {
		c.send(segment{end: io.EOF})
		c.fail(net.ErrClosed)
	}
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, wait, err := c.take(b)
		switch {
		case n > 0 || err != nil || len(b) == 0:
			return n, err
		case wait == 0:
			<-c.wake
		default:
			timer := time.NewTimer(wait)
			select {
			case <-c.wake:
			case <-timer.C:
			}
			timer.Stop()
		}
	}
}

// take reads what has arrived. Otherwise it says when to look again; 0: when stirred.
func (c *conn) take(b []byte) (n int, wait time.Duration, err error) {
	w := c.p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := c.failure(); err != nil {
		return 0, 0, err
	}
	if !c.deadline.IsZero() {
		if wait = time.Until(c.deadline); wait <= 0 {
			return 0, 0, os.ErrDeadlineExceeded
		}
	}
	if len(c.in) == 0 {
		return 0, wait, nil
	}
	s := &c.in[0]
	if left := s.at - w.now(); left > 0 {
		return 0, min(left, cmp.Or(wait, left)), nil
	}
	if s.end != nil {
		return 0, 0, s.end
	}
	n = copy(b, s.data)
	if s.data = s.data[n:]; len(s.data) == 0 {
		c.in = c.in[1:]
	}
	return n, 0, nil
}

func (c *conn) Write(b []byte) (int, error) {
	w := c.p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := c.failure(); err != nil {
		return 0, err
	}
	c.send(segment{data: bytes.Clone(b), at: w.now() + c.inspect(b)})
	return len(b), nil
}

// Close takes effect later in the same instant, oldest connection first. The program closes many
// in the order of a map of pointers, which no seed decides.
func (c *conn) Close() error {
	w := c.p.w
	w.do(func() {
		c.closing = true
		if !w.net.closing {
			w.net.closing = true
			w.after(0, w.net.finishClosing)
		}
	})
	return nil
}

func (n *network) finishClosing() {
	n.closing = false
	for _, c := range slices.Clone(n.conns) {
		if c.closing {
			c.close()
		}
	}
}

// failure is the error of a read or write, or nil.
func (c *conn) failure() error {
	if c.closing {
		return net.ErrClosed
	}
	return c.err
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.p.w.do(func() {
		c.deadline = t
		c.stir()
	})
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.p.tcpAddr() }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.p.tcpAddr() }
