package daemon

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/conflict"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/vrrp"
)

// Arbiter is the ledger, as raftnode and arbiter/etcd keep it.
type Arbiter interface {
	// Propose asks that a command be agreed. It returns the record as of then with nil (agreed) or
	// an [arbiter.Refusal] (agreed to refuse). After any other error the outcome is unknown.
	Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error)
	// Read is a record no older than the call.
	Read(ctx context.Context) (arbiter.Record, error)
	// Watch sends the newest record whenever there is one, until ctx ends.
	Watch(ctx context.Context) <-chan arbiter.Record
	// Status is what this node knows of the ledger's health.
	Status() LedgerStatus
	// Reconnection returns the fields of [claim.Connection]: how long nodes may need to reach the
	// ledger again after an outage. No node is fenced for its silence meanwhile. It must not block.
	Reconnection() (longest time.Duration, losses uint64)
	// Abilities is what this kind of ledger can do besides.
	Abilities() Abilities
}

// Abilities is what only some kinds of ledger can do.
type Abilities = ledger.Abilities

func connectionOf(a Arbiter, grace time.Duration) claim.Connection {
	c := claim.Connection{Grace: grace}
	if a != nil {
		c.Reconnect, c.Losses = a.Reconnection()
	}
	return c
}

// LedgerStatus is the health of the ledger as this node sees it.
type LedgerStatus struct {
	Leader string
	Quorum bool
	// Voters are the nodes that vote; empty when unknown, or when the ledger is kept elsewhere.
	Voters []string
	Other  bool // the node belongs to another ledger, and takes no part in this one
	// Problems are what an operator should know. Without a quorum, the first says why. Those whose
	// Node is this one are published, so their words must not change by themselves.
	Problems []api.Problem
	// Seats are the ledger's votes as this node reaches them itself; empty when unknown.
	Seats []Seat
}

// Seat is one vote in the ledger.
type Seat = arbiter.Seat

// health converts the status for snapshots.
func (l LedgerStatus) health() snapshot.Health {
	return snapshot.Health{
		Leader: l.Leader, Quorum: l.Quorum, Other: l.Other, Voters: l.Voters, Seats: l.Seats,
		Problems: slices.Clone(l.Problems),
	}
}

// Kernel holds the addresses, as package vip does.
type Kernel interface {
	// Sweep removes what an earlier process left. It spares the groups in keep whose addresses are
	// up, and returns those.
	Sweep(keep []string) (kept []string, err error)
	// Bind brings the addresses of the permits' groups up, or extends them.
	Bind(permits ...claim.Permit) error
	// Unbind takes the addresses of groups down. It may be called at any time, and repeatedly.
	Unbind(groups ...string) error
	// Reconcile makes the kernel agree with the last Bind and Unbind, and returns what it repaired.
	Reconcile() (repaired []string, err error)
	// Changed sends when something else may have changed the kernel's state, until ctx ends.
	Changed(ctx context.Context) <-chan struct{}
	// Announce announces to the neighbours where the addresses of groups are.
	Announce(ctx context.Context, groups ...string) error
	// WatchesAll reports whether Changed sees every change that needs a repair.
	WatchesAll() bool
	// Survey returns the groups that must be announced again. It also returns, by group, which
	// addresses clients can't reach and why.
	Survey() (moved []string, unreachable map[string][]api.Problem, err error)
}

// Neighbours finds other hosts that have the addresses of groups.
type Neighbours = conflict.Network

// Copies gets a group's data from another node.
type Copies = operator.Copies

// Link is a VRRP socket on an interface.
type Link interface {
	// Send sends adverts, with one system call if it can.
	Send(adverts ...vrrp.Advert) error
	// Run hands every advert that is heard to deliver until ctx ends.
	Run(ctx context.Context, deliver func(vrrp.Heard)) error
	// Follow reports from which address adverts are sent, now and whenever that may have changed,
	// until ctx ends. With an error none are sent or heard.
	Follow(ctx context.Context, report func(source netip.Addr, err error))
}

// Check is a health check of a group, as package health runs it.
type Check interface {
	Options() health.Options
	// Run reports the check's state whenever it changes, until ctx ends.
	Run(ctx context.Context, report func(health.CheckState))
	// Runs is called while Run runs, and must not block.
	Runs() health.Runs
}

// holderCheck is a [Check] that counts only on the holder, and so must know whether this node holds
// the group.
type holderCheck interface{ Hold(held bool) }

// restingCheck is a [holderCheck] that stays bad for a while after a failure, unless that is cut short.
type restingCheck interface{ EndRest() }

// Watchdog resets the node unless it is fed, as package watchdog's devices do. Its methods are
// called one at a time.
type Watchdog interface {
	Open() (claim.Device, error) // arms it
	Feed() error
	Close() error // stops it
}

// Balancer runs virtual servers outside of the daemon, which only shows them. It must not block.
type Balancer interface {
	Status() []api.VirtualServer
	Problems() []api.Problem
}
