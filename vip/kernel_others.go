//go:build !linux

package vip

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/internal/problem"
)

// Kernel exists on Linux only; elsewhere it can't be opened.
type Kernel struct{}

var errNotLinux = errors.New("VIPs need Linux, for nftables and netlink")

// Open fails: see Kernel.
func Open(Options) (*Kernel, error) { return nil, errNotLinux }

// Try fails: see Kernel.
func Try() (owned bool, err error) { return false, errNotLinux }

// WhyUnroutable fails: see Kernel.
func WhyUnroutable([]Address) ([]problem.Problem, error) { return nil, errNotLinux }

// Unroutable fails: see Kernel.
func Unroutable([]Address) ([]string, error) { return nil, errNotLinux }

// WhoHas fails: see Kernel.
func WhoHas(context.Context, []Address) (map[string]claim.Stranger, error) { return nil, errNotLinux }

// Sweep fails: see Kernel.
func (*Kernel) Sweep([]string) error { return errNotLinux }

// Bind fails: see Kernel.
func (*Kernel) Bind(...claim.Permit) error { return errNotLinux }

// Unbind fails: see Kernel.
func (*Kernel) Unbind(...string) error { return errNotLinux }

// Hold fails: see Kernel.
func (*Kernel) Hold(string) error { return errNotLinux }

// WatchStandby fails: see Kernel.
func (*Kernel) WatchStandby(string, netip.AddrPort, time.Duration) (bool, error) {
	return false, errNotLinux
}

// HoldOnly fails: see Kernel.
func (*Kernel) HoldOnly(string, []uint16, time.Duration) error { return errNotLinux }

// PortScreen fails: see Kernel.
type PortScreen struct{}

// PortScreen returns a control that fails: see Kernel.
func (*Kernel) PortScreen(string) PortScreen { return PortScreen{} }

// Screen fails: see Kernel.
func (PortScreen) Screen(screen.Rules) error { return errNotLinux }

// Requests delivers nothing: see Kernel.
func (PortScreen) Requests() <-chan screen.Request { return nil }

// Pass fails: see Kernel.
func (PortScreen) Pass([]screen.Request) error { return errNotLinux }

// Blocks is false: see Kernel.
func (PortScreen) Blocks() bool { return false }

// Connections fails: see Kernel.
func (PortScreen) Connections() ([]screen.Connection, error) { return nil, errNotLinux }

// Refuse fails: see Kernel.
func (*Kernel) Refuse(string, uint16) error { return errNotLinux }

// ServerPort returns a control that fails: see Kernel.
func (*Kernel) ServerPort(string, uint16) ServerPort { return ServerPort{} }

// Clients returns a part that fails: see Kernel.
func (*Kernel) Clients() *Clients { return nil }

// Release fails: see Kernel.
func (*Kernel) Release(string) error { return errNotLinux }

// Discard fails: see Kernel.
func (*Kernel) Discard(string) error { return errNotLinux }

// Holds reports false: see Kernel.
func (*Kernel) Holds(string) bool { return false }

// Reconcile fails: see Kernel.
func (*Kernel) Reconcile() ([]Change, error) { return nil, errNotLinux }

// Watch reports nothing: see Kernel.
func (*Kernel) Watch(context.Context) <-chan struct{} {
	none := make(chan struct{})
	close(none)
	return none
}

// Announce fails: see Kernel.
func (*Kernel) Announce(context.Context, ...string) error { return errNotLinux }

// Ask fails: see Kernel.
func (*Kernel) Ask(...string) error { return errNotLinux }

// Strangers fails: see Kernel.
func (*Kernel) Strangers(context.Context, func(string, claim.Stranger)) error { return errNotLinux }

// Survey fails: see Kernel.
func (*Kernel) Survey() (Survey, error) { return Survey{}, errNotLinux }

// Status fails: see Kernel.
func (*Kernel) Status() (Status, error) { return Status{}, errNotLinux }

// Close does nothing: see Kernel.
func (*Kernel) Close() error { return nil }

// WaitingRoutes has none: see Kernel.
func (*Kernel) WaitingRoutes() []problem.Problem { return nil }

// TryNodePort fails: see Kernel.
func TryNodePort() (owned bool, err error) { return false, errNotLinux }

// Taken finds nothing: see Kernel.
func (NodePort) Taken(string) []problem.Problem { return nil }

// Unserved finds nothing: see Kernel.
func (NodePort) Unserved(string) []problem.Problem { return nil }

// HasFirewall reports none: see Kernel.
func HasFirewall() bool { return false }

// FilterNodePort fails: see Kernel.
func (*Kernel) FilterNodePort(uint16) (done bool, err error) { return false, errNotLinux }
