package snapshot

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/vrrp"
)

// GroupConfig is the part of a group's configuration that is plain values; see daemon.Group.
type GroupConfig struct {
	Protection   arbiter.Protection
	Accept       arbiter.Accept
	Member       bool
	Priority     map[string]uint8
	Members      []string // highest priority first
	Preempt      bool
	PreemptDelay map[string]time.Duration
	Weighted     bool
	Async        []string
	Addresses    []string // as the operator wrote them
	Unique       string   // see [Unique]
	NodePort     uint16
	StartDelay   time.Duration
	Services     service.List
	PromoteHook  bool              // it has one
	PromoteTime  time.Duration     // how long the promote hook and the services may take to start
	HandOverTime time.Duration     // how long a planned move may take on the former holder
	Database     bool              // this node has a server for the group
	NeverAlone   bool              // its commits always wait for a standby
	Servers      map[string]string // the address of each member's server
	Reads        string
	MaxLag       time.Duration
}

// Protected reports whether this node may hold the group, and needs the ledger for that.
func (c *GroupConfig) Protected() bool { return c.Protection != arbiter.ProtectVRRP && c.Member }

// Endpoint is the word in messages for what clients connect to.
func (c *GroupConfig) Endpoint() string { return problem.Endpoint(c.Addresses, c.NodePort) }

// Passive reports whether a member is asynchronous by configuration, and can't take the group. After
// db accept-loss or a reload, the ledger may name it as the primary or the standby nevertheless.
func Passive(async []string, data arbiter.Data, node string) bool {
	return slices.Contains(async, node) && node != data.Primary && node != data.Standby
}

// Unique is what no two nodes may have at once: a group's addresses as the ledger spells them, or
// its name if it has none.
func Unique(group string, addresses ...string) string {
	if len(addresses) == 0 {
		return "(" + group + ")"
	}
	return arbiter.Addresses(addresses...)
}

// Group is the state of one group on this node.
type Group struct {
	Name       string
	LedgerName string // differs from Name while a rename has reached only some nodes
	Config     *GroupConfig
	Leftover   bool // a former process held it, and this one only releases it

	Machine    claim.View
	Serves     bool        // this node holds it, its addresses are up, and all its services run
	Ineligible api.Problem // the last result of package fitness; zero if this node may hold it
	Checks     []health.CheckState
	// FailedChecks are what this node's beats report of them.
	FailedChecks []arbiter.FailedCheck
	StuckHook    string // a killed process of a hook that still exists
	Outage       Outage
	Services     service.Report // zero on a node that is no member

	Routers     []Router
	ActivePeer  Peer                  // the other router that was heard to be active
	HolderSince int64                 // of a group without a ledger, in Unix milliseconds; 0 if unknown
	Conflicts   []api.AddressConflict // other hosts that have its addresses
	Unreachable []api.Problem         // why clients can't reach addresses that are up

	HasDatabase bool // by the configuration or by the ledger
	Proof       proof.Watch
	Server      *Server // nil unless this node runs a database server for it
}

// HeldOffByConflict reports whether the group is down here while another host has its addresses.
func (g *Group) HeldOffByConflict() bool {
	return g.Config.Protected() && !g.Machine.Up && len(g.Conflicts) > 0
}

// Outage is a change of holder that has not ended yet.
type Outage struct {
	Ongoing    bool
	Since      int64 // Unix milliseconds
	Partial    bool  // this node did not see it begin
	From, Why  string
	Failures   int    // of holders that never brought the group up
	Failure    string // the last of them
	FailedWith string // Failure without its node
}

// Server is this node's database server behind a group.
type Server struct {
	Report  database.Report
	Unsent  arbiter.Served  // what the next beat would report; zero unless the node holds by promises
	Tracker problem.Tracker // knows for how long it has not answered
}

// Router is one virtual router of a group.
type Router struct {
	Name         string
	VRID         uint8
	Priority     uint8
	Addresses    []netip.Addr
	State        vrrp.State
	Why          string // it is in that state
	DownInterval time.Duration

	Deaf      bool          // its socket has failed for good
	LinkErr   error         // why it can neither send nor receive for now
	LinkErrAt time.Duration // since when
	SendErr   error         // of the last advert

	Active     Peer
	Last       vrrp.Heard // the newest advert of another router; zero if there was none
	LastAt     time.Duration
	Senders    []Sender // oldest first
	Mismatches []string
}

// Peer is another router that was heard to be active. The zero value means none.
type Peer struct {
	Name     string // see [SenderName]
	Priority uint8
}

// Sender is the source of recent adverts.
type Sender struct {
	From netip.Addr
	At   time.Duration
}

// An operator may have MaxIgnoredSenders ignored. A router remembers more than that, so ignored
// senders cannot push all others out.
const (
	MaxIgnoredSenders = 8
	MaxSenders        = 2 * MaxIgnoredSenders
)
