package systemd

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/nspawn"
)

const (
	address      = "10.0.0.100"
	writePause   = 50 * time.Millisecond
	writeTimeout = 8 * time.Second // longer than a commit waits for a partner that is gone
)

// client is the application. It writes numbered rows through the address, from the machine client.
type client struct {
	stop      func() // returns when the last write has ended
	statement string // with a verb for the row's number

	mu           sync.Mutex
	sent         int // the number of the newest row
	acknowledged []int
	lastError    error
	noticed      disturbance
}

// disturbance is what a client has noticed.
type disturbance struct {
	errors  int
	longest time.Duration // of its statements
}

func startClient(lab *nspawn.Lab, e engine) *client {
	return startRepeating(lab, e, "insert into t values (%d)")
}

func startRepeating(lab *nspawn.Lab, e engine, statement string) *client {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	c := &client{statement: statement, stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(4 * writePause) {
			err := c.writeUntilError(ctx, e, dialerIn(lab.Namespace(nspawn.Client)))
			c.mu.Lock()
			c.lastError = err
			c.noticed.errors++
			c.mu.Unlock()
		}
	})
	return c
}

func (c *client) writeUntilError(ctx context.Context, e engine, dial dialer) error {
	connecting, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	s, err := e.connect(connecting, dial)
	if err != nil {
		return err
	}
	defer s.close()
	for ; ; time.Sleep(writePause) {
		if err := c.write(ctx, s); err != nil {
			return err
		}
	}
}

func (c *client) write(ctx context.Context, s session) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	c.mu.Lock()
	c.sent++
	row := c.sent
	c.mu.Unlock()
	began := time.Now()
	if err := s.execute(ctx, fmt.Sprintf(c.statement, row)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = append(c.acknowledged, row)
	c.noticed.longest = max(c.noticed.longest, time.Since(began))
	return nil
}

// progress is the newest row that was sent, the rows that were acknowledged, and the last failure.
func (c *client) progress() (sent int, acknowledged []int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent, slices.Clone(c.acknowledged), c.lastError
}

// takeDisturbance returns what the client has noticed since the last call.
func (c *client) takeDisturbance() (d disturbance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, c.noticed = c.noticed, disturbance{}
	return d
}

// dialerIn makes its sockets in a network namespace.
func dialerIn(namespace string) dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return inNamespace(namespace, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) })
	}
}

// inNamespace opens a socket in a network namespace.
func inNamespace[S any](namespace string, open func() (S, error)) (socket S, err error) {
	there, err := netns.GetFromName(namespace)
	if err != nil {
		return socket, err
	}
	defer there.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	if err != nil {
		return socket, err
	}
	defer home.Close()
	if err := netns.Set(there); err != nil {
		return socket, err
	}
	socket, err = open()
	if err := netns.Set(home); err != nil {
		panic(fmt.Sprintf("a thread stays in namespace %s: %v", namespace, err))
	}
	return socket, err
}
