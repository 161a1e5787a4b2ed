package bmc

import (
	"errors"
	"net"
	"slices"
	"sync"
)

// Fault turns one datagram of a controller into those that its client gets, in their order.
type Fault func(s *Session, answer []byte) [][]byte

// Relay stands in front of a controller, and makes it one with faulty firmware. It knows the
// password, so a [Fault] can change an answer and still give it a right integrity code.
type Relay struct {
	near    net.PacketConn
	running sync.WaitGroup
}

// NewRelay listens on a free loopback port, for the controller at an address. The controller has
// no K_g.
func NewRelay(address, password string, fault Fault) (*Relay, error) {
	near, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &Relay{near: near}
	r.running.Go(func() { r.forward(address, password, fault) })
	return r, nil
}

// Addr is where the relay listens, as host:port.
func (r *Relay) Addr() string { return r.near.LocalAddr().String() }

// Close stops the relay.
func (r *Relay) Close() {
	r.near.Close()
	r.running.Wait()
}

// client is one socket of a client, which has one session.
type client struct {
	far     net.Conn
	mu      sync.Mutex
	session Session
}

func (r *Relay) forward(address, password string, fault Fault) {
	clients, buffer := map[string]*client{}, make([]byte, 4096)
	for {
		n, from, err := r.near.ReadFrom(buffer)
		if err != nil {
			return
		}
		c := clients[from.String()]
		if c == nil {
			far, err := net.Dial("udp", address)
			if err != nil {
				continue // to the client, a lost datagram
			}
			defer far.Close()
			c = &client{far: far, session: Session{password: password}}
			clients[from.String()] = c
			r.running.Go(func() { r.answer(c, from, fault) })
		}
		c.mu.Lock()
		c.session.sawRequest(slices.Clone(buffer[:n]))
		c.mu.Unlock()
		c.far.Write(buffer[:n])
	}
}

func (r *Relay) answer(c *client, to net.Addr, fault Fault) {
	buffer := make([]byte, 4096)
	for {
		n, err := c.far.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		answer := slices.Clone(buffer[:n])
		c.mu.Lock()
		c.session.sawAnswer(answer)
		for _, datagram := range fault(&c.session, slices.Clone(answer)) {
			r.near.WriteTo(datagram, to)
		}
		c.mu.Unlock()
	}
}
