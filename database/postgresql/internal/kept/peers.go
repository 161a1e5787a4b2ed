package kept

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// unusedTime is longer than the keeper's pause between two attempts at a step.
const unusedTime = time.Minute

// Dialer notices a dead machine soon. Only a login on one that answers deserves patience.
var Dialer = &net.Dialer{
	Timeout:         3 * time.Second,
	KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: 2 * time.Second, Count: 5},
}

// Peers has a lane for each server of another machine. Its zero value is ready.
type Peers struct {
	mu     sync.Mutex
	lanes  map[netip.AddrPort]*Lane
	closed bool
}

// At is the lane to a server.
func (p *Peers) At(address netip.AddrPort) *Lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lanes == nil {
		p.lanes = map[netip.AddrPort]*Lane{}
	}
	if p.lanes[address] == nil {
		if p.lanes[address] = NewLane(); p.closed {
			p.lanes[address].Close()
		}
	}
	return p.lanes[address]
}

// Sweep closes the connections that nobody has asked for in a while.
func (p *Peers) Sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lanes {
		l.mu.Lock()
		unused := time.Since(l.used) > unusedTime
		l.mu.Unlock()
		if unused {
			l.Drain()
		}
	}
}

// Close closes all lanes.
func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, l := range p.lanes {
		l.Close()
	}
}
