//go:build !linux

package vip

import "net/netip"

// ServerPort works on Linux only.
type ServerPort struct{}

// Suspend fails: see Kernel.
func (ServerPort) Suspend(Suspension) error { return errNotLinux }

// LoggingIn reports false: see Kernel.
func (ServerPort) LoggingIn() bool { return false }

// Resume fails: see Kernel.
func (ServerPort) Resume() error { return errNotLinux }

// Disconnect fails: see Kernel.
func (ServerPort) Disconnect() error { return errNotLinux }

// Clients works on Linux only.
type Clients struct{}

// Observe does nothing: see Kernel.
func (*Clients) Observe(ClientObserver) {}

// Connections fails: see Kernel.
func (*Clients) Connections(func(Connection)) (bool, error) { return false, errNotLinux }

// Protects reports false: see Kernel.
func (*Clients) Protects(netip.Addr) bool { return false }

// Serves reports false: see Kernel.
func (*Clients) Serves(netip.Addr) bool { return false }

// Tickle fails: see Kernel.
func (*Clients) Tickle([]Connection) error { return errNotLinux }
