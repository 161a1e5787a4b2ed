package conn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/solevip/solevip/vrrp"
)

// ErrNoInterface says that there is no interface of that name. It may come: a VLAN is made late at
// boot, and anew when the network is restarted.
var ErrNoInterface = errors.New("there is no such interface")

// Follower is a [Conn] that outlives its interface. The kernel leaves a socket with the interface
// that it was opened on, and says nothing when that goes. So one that was made anew, or got another
// MAC address, another address of its own, or its cable back, is listened on anew: that also tells
// switches again which groups are wanted here.
//
// While there is no such interface, or no address on it that adverts can come from, nothing is sent
// or heard. Whoever has a Follower calls Refresh when something may have changed; see [Watch].
type Follower struct {
	asked Options

	mu     sync.Mutex
	conn   *Conn // nil: there is none, and why says so
	on     place
	why    error
	next   chan struct{} // closed when the four above are others
	past   Stats         // of the conns before
	closed bool
}

// place is what a Conn depends on.
type place struct {
	index   int
	mac     string
	running bool
	source  netip.Addr
}

// Follow opens the socket, or waits for what is missing: an error is about what no change of the
// interface can mend.
func Follow(o Options) (*Follower, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	f := &Follower{asked: o, next: make(chan struct{}), past: Stats{Dropped: map[Reason]uint64{}}}
	f.Refresh()
	if f.conn == nil && !errors.Is(f.why, ErrNoInterface) && !errors.Is(f.why, ErrNoSource) {
		return nil, f.why
	}
	return f, nil
}

// Refresh compares the interface with what it was, and reopens the socket if needed.
func (f *Follower) Refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	is, err := f.find()
	switch {
	case err != nil && f.conn == nil && f.why != nil && err.Error() == f.why.Error():
		return
	case err == nil && f.conn != nil && is.serves(f.on):
		f.on = is
		return
	}
	f.leave()
	if f.why = err; err == nil {
		o := f.asked
		o.Source = is.source
		if f.conn, f.why = Listen(o); f.why == nil {
			is.index = f.conn.index // it may have become another one since
		}
	}
	f.on = is
	close(f.next)
	f.next = make(chan struct{})
}

// serves reports whether a Conn that was opened on a place is as good on this one.
func (is place) serves(was place) bool {
	return is.index == was.index && is.mac == was.mac && is.source == was.source && (was.running || !is.running)
}

// find looks at the interface. The address that adverts come from stays the same for as long as it is there,
// unless the peers' list decides it: the listed address may come after another one.
func (f *Follower) find() (place, error) {
	ifi, err := findInterface(f.asked.Interface)
	if err != nil {
		return place{}, err
	}
	o := f.asked
	if !o.Source.IsValid() && !o.SharedPeers && f.conn != nil {
		o.Source = f.on.source
	}
	err = o.complete(ifi)
	if errors.Is(err, ErrNoSource) && o.Source != f.asked.Source {
		o = f.asked
		err = o.complete(ifi)
	}
	if err != nil {
		return place{}, fmt.Errorf("vrrp on %s: %w", o.Interface, err)
	}
	return place{ifi.Index, ifi.HardwareAddr.String(), ifi.Flags&net.FlagRunning != 0, o.Source}, nil
}

// leave closes the socket that is open.
func (f *Follower) leave() {
	if f.conn == nil {
		return
	}
	if err := f.conn.Close(); err != nil {
		f.asked.Log.Debug("previous VRRP socket not closed", "interface", f.asked.Interface, "error", err)
	}
	f.past = f.past.and(f.conn.Stats())
	f.conn = nil
}

func (s Stats) and(more Stats) Stats {
	sum := Stats{Sent: s.Sent + more.Sent, Received: s.Received + more.Received, Dropped: map[Reason]uint64{}}
	for _, r := range Reasons {
		sum.Dropped[r] = s.Dropped[r] + more.Dropped[r]
	}
	return sum
}

// now is the socket, or why there is none; changed is closed when that is so no more.
func (f *Follower) now() (c *Conn, changed <-chan struct{}, why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conn, f.next, f.why
}

// Interface is the link's name.
func (f *Follower) Interface() string { return f.asked.Interface }

// Source is the address that adverts are sent from; invalid while there is none.
func (f *Follower) Source() netip.Addr {
	if c, _, _ := f.now(); c != nil {
		return c.Source()
	}
	return netip.Addr{}
}

// Stats is what was counted so far.
func (f *Follower) Stats() Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn == nil {
		return f.past.and(Stats{})
	}
	return f.past.and(f.conn.Stats())
}

// Send is [Conn.Send].
func (f *Follower) Send(adverts ...vrrp.Advert) error {
	c, _, why := f.now()
	if c == nil {
		return why
	}
	return c.Send(adverts...)
}

// SendAs is [Conn.SendAs].
func (f *Follower) SendAs(mac net.HardwareAddr, adverts ...vrrp.Advert) error {
	c, _, why := f.now()
	if c == nil {
		return why
	}
	return c.SendAs(mac, adverts...)
}

// Run is [Conn.Run], on each socket in turn.
func (f *Follower) Run(ctx context.Context, take func(vrrp.Heard)) error {
	for {
		c, next, why := f.now()
		if c != nil {
			err := c.Run(ctx, take)
			if ctx.Err() != nil {
				return nil
			}
			f.failed(c, err)
		}
		if errors.Is(why, net.ErrClosed) {
			return why
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}

// failed gives a socket up that can't be read, unless it was left already. The next Refresh opens another one.
func (f *Follower) failed(c *Conn, why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn != c {
		return
	}
	f.leave()
	f.why = why
	close(f.next)
	f.next = make(chan struct{})
}

// Follow tells from which address adverts are sent, now and whenever that may have changed, until
// ctx ends. With an error none are sent or heard.
func (f *Follower) Follow(ctx context.Context, tell func(source netip.Addr, err error)) {
	for {
		c, next, why := f.now()
		if c != nil {
			tell(c.Source(), nil)
		} else {
			tell(netip.Addr{}, why)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// Close ends Run too.
func (f *Follower) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	f.leave()
	f.closed, f.why = true, fmt.Errorf("vrrp on %s: %w", f.asked.Interface, net.ErrClosed)
	close(f.next)
	return nil
}

func findInterface(name string) (*net.Interface, error) {
	ifi, err := net.InterfaceByName(name)
	if err == nil {
		return ifi, nil
	}
	if all, listed := net.Interfaces(); listed == nil && !slices.ContainsFunc(all, func(i net.Interface) bool { return i.Name == name }) {
		err = ErrNoInterface
	}
	return nil, fmt.Errorf("vrrp on %q: %w", name, err)
}
