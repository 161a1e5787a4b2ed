package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/config/internal/validate"
)

// Cluster describes the nodes and how they talk to each other.
type Cluster struct {
	// Name distinguishes clusters. It is required if a group is protected.
	Name string `mapstructure:"name"`
	// Port is the TCP port for the traffic between the nodes.
	Port uint16 `mapstructure:"port" default:"7420" range:"1-65535"`
	// CopyPort is the port on which members copy a database to each other.
	CopyPort uint16 `mapstructure:"copy_port" default:"7421" range:"1-65535"`
	TLS      TLS    `mapstructure:"tls" hint:"write tls: {ca: ..., cert: ..., key: ...}"`
	// Insecure turns TLS off, so the nodes trust any connection.
	Insecure bool   `mapstructure:"insecure" default:"false"`
	Rejoin   Rejoin `mapstructure:"rejoin" default:"auto" oneof:"auto manual"`
	// ReconnectGrace is how long a node that was cut off, or has started, waits for a silent holder
	// before it fences that holder. The ledger's own time to reconnect is the minimum.
	ReconnectGrace time.Duration `mapstructure:"reconnect_grace" default:"30s" range:"0s-1h"`
	// Watchdog is nil if the cluster has none.
	Watchdog *Watchdog `mapstructure:"watchdog" hint:"write watchdog: {device: /dev/watchdog}"`
	Nodes    []Node    `mapstructure:"nodes" entry:"NODE" required:"true" hint:"list every node: nodes: {db1: {address: 10.0.0.5}}"`
}

// Role is what a node does in the cluster.
type Role string

// The roles. Both vote.
const (
	Member  Role = "member"  // may hold groups
	Arbiter Role = "arbiter" // only votes
)

// Rejoin is what a fenced node may do when it is back.
type Rejoin string

// The values of Rejoin.
const (
	RejoinAuto   Rejoin = "auto"   // it is a backup at once
	RejoinManual Rejoin = "manual" // it holds nothing until an operator unfences it
)

// Node is one computer of the cluster.
type Node struct {
	Name string `mapstructure:"name"`
	// Address is where the other nodes reach this one. It is required if a group is protected, and
	// the zero Addr if it is left out.
	Address netip.Addr `mapstructure:"address" hint:"write the IP address at which the other nodes reach it"`
	Role    Role       `mapstructure:"role" default:"member" oneof:"member arbiter"`
	// Rejoin applies when the node boots again after it was fenced.
	Rejoin Rejoin `mapstructure:"rejoin" computed:"cluster.rejoin" oneof:"auto manual"`
	// Watchdog overrides the cluster's. It is nil if the node has none.
	Watchdog *NodeWatchdog `mapstructure:"watchdog" hint:"write watchdog: {device: /dev/watchdog1}, or {device: none}"`
}

var nodeName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

func validateCluster(rep *report.Report, c *Config) {
	protected := needsLedger(rep, c)
	cl := &c.Cluster
	validate.Names(rep, "cluster.nodes", c.nodeNames(), nodeName,
		"use letters, digits, dots, hyphens and underscores, at most 63, and begin and end with a letter or digit")
	if cl.Name != "" && !nodeName.MatchString(cl.Name) {
		rep.Error("cluster.name", fmt.Sprintf("%q is not a name", cl.Name), "use letters, digits, dots, hyphens and underscores, at most 63")
	}
	if protected && !rep.Has("cluster.name") && rep.Has("cluster") {
		rep.Error("cluster.name", "is missing", "name the cluster, so that a node never joins another one by mistake")
	}
	validate.NotEmpty(rep, "cluster.nodes", cl.Nodes, "list every node: nodes: {db1: {address: 10.0.0.5}}")
	if len(cl.Nodes) > 0 && len(c.members()) == 0 && len(c.Groups) > 0 {
		rep.Error("cluster.nodes", "every node is an arbiter", "give at least one the role member, which may hold groups")
	}
	for i := range cl.Nodes {
		if cl.Nodes[i].Rejoin == "" {
			cl.Nodes[i].Rejoin = cl.Rejoin
		}
	}
	validateWatchdogs(rep, c)
	ownRaft := protected && c.Ledger.Backend == backendRaft // Only then must the nodes connect.
	validateArbitersOnly(rep, c)
	validateNodeAddresses(rep, c, ownRaft)
	validateTransport(rep, c, ownRaft)
	if ownRaft {
		validateVoters(rep, len(cl.Nodes))
	}
}

// needsLedger reports whether the ledger is certainly needed. It ignores a group whose protection
// has an error.
func needsLedger(rep *report.Report, c *Config) bool {
	return c.ArbitersOnly() || slices.ContainsFunc(c.Groups, func(g Group) bool {
		return g.Protection != ProtectVRRP && !rep.HasError("groups."+g.Name+".protection")
	})
}

// validateNodeAddresses requires addresses that are distinct and that the other nodes can reach.
func validateNodeAddresses(rep *report.Report, c *Config, needed bool) {
	owner := map[netip.Addr]string{}
	loopbacks := 0
	for _, n := range c.Cluster.Nodes {
		p := "cluster.nodes." + n.Name + ".address"
		a := n.Address
		switch {
		case !a.IsValid() && needed && !rep.Has(p) && !rep.HasError("cluster.nodes."+n.Name):
			rep.Error(p, "is missing", "write the IP address at which the other nodes reach it")
		case !a.IsValid():
		case a.IsUnspecified() || a.IsMulticast() || a == broadcast:
			rep.Error(p, fmt.Sprintf("%v is not the address of a machine", a), "write the IP address at which the other nodes reach it")
		case owner[a] != "":
			rep.Error(p, fmt.Sprintf("%v is the address of %s, too", a, owner[a]), "give every node its own")
		default:
			owner[a] = n.Name
		}
		if a.IsLoopback() {
			loopbacks++
		}
	}
	for _, n := range c.Cluster.Nodes {
		if n.Address.IsLoopback() && loopbacks < len(owner) {
			rep.Error("cluster.nodes."+n.Name+".address", fmt.Sprintf("%v is a loopback address, which other machines can't reach", n.Address),
				"write an address on their network")
		}
	}
}

var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// validateTransport validates how the nodes authenticate each other.
func validateTransport(rep *report.Report, c *Config, needed bool) {
	given := rep.Has("cluster.tls")
	if given {
		validateTLSFiles(rep, "cluster.tls", c.Cluster.TLS, "solevip cert init and solevip cert issue NODE make the files")
	}
	switch {
	case c.Cluster.Insecure && given:
		rep.Error("cluster.insecure", "turns off the TLS that cluster.tls sets up", "remove one of them; insecure is for trying things out")
	case c.Cluster.Insecure:
		validateInsecure(rep, c)
	case !given && needed && rep.Has("cluster") && !rep.HasError("cluster.insecure"):
		rep.Error("cluster.tls", "is missing",
			"make certificates with solevip cert init and solevip cert issue NODE; to try things out on a private network, write insecure: true")
	}
}

// validateInsecure allows a cluster without TLS only on private addresses.
func validateInsecure(rep *report.Report, c *Config) {
	public := false
	for _, n := range c.Cluster.Nodes {
		a := n.Address
		if a.IsValid() && !a.IsPrivate() && !a.IsLoopback() && !a.IsLinkLocalUnicast() {
			public = true
			rep.Error("cluster.nodes."+n.Name+".address", fmt.Sprintf("%v is not a private address, and cluster.insecure is true", a),
				"set up cluster.tls: anybody who reaches this port could take groups away")
		}
	}
	if !public {
		rep.Warn("cluster.insecure", "connections to the cluster port are not authenticated", "set up cluster.tls before this protects anything")
	}
}

// validateVoters warns of a number of nodes that is slow, or tolerates fewer failures than it seems
// to.
func validateVoters(rep *report.Report, n int) {
	const p = "cluster.nodes"
	switch {
	case n == 1:
		rep.Warn(p, "with one node no failover is possible", "add nodes: two members and an arbiter are the smallest cluster that survives a loss")
	case n == 2:
		rep.Warn(p, "with two nodes, losing either one loses the quorum", "add an arbiter: {role: arbiter} on a third machine")
	case n > 7:
		rep.Warn(p, fmt.Sprintf("%d nodes all vote, which slows down lease renewals", n), "split the cluster: five survive the loss of two")
	case n > 0 && n%2 == 0:
		rep.Warn(p, fmt.Sprintf("%d voting nodes tolerate no more failures than %d nodes would", n, n-1), "add an arbiter, or leave one out")
	}
}

// validateArbitersOnly validates a file of arbiters that serve tenants.
func validateArbitersOnly(rep *report.Report, c *Config) {
	if !c.ArbitersOnly() || rep.Has("groups") {
		return
	}
	if c.Ledger.Backend != backendRaft && !rep.HasError("ledger.backend") {
		rep.Error("ledger.backend", "every node is an arbiter and there is no group, so these nodes keep a ledger themselves", "remove it, or list the groups and the nodes that hold them")
	}
	if c.Cluster.Insecure {
		rep.Error("cluster.insecure", "arbiters that serve other clusters identify them by their certificates", "set up cluster.tls; or list this cluster's own groups")
	}
}

// validateOwnNode requires that the node which reads the file is listed, and returns false if not.
func validateOwnNode(rep *report.Report, c *Config, node string) bool {
	if _, listed := c.Node(node); listed || node == "" || len(c.Cluster.Nodes) == 0 {
		return true
	}
	rep.Error("cluster.nodes", fmt.Sprintf("this node is %q, which is not listed", node),
		"add it, or name this node with --node or SOLEVIP_NODE: "+strings.Join(c.nodeNames(), ", "))
	return false
}

// requireNode reports a name that is not a node of the cluster, and returns false for it.
func requireNode(rep *report.Report, c *Config, path, node string) bool {
	names := c.nodeNames()
	if slices.Contains(names, node) {
		return true
	}
	hint := "add it to cluster.nodes, or remove it here"
	if s, ok := schema.Nearest(node, names); ok {
		hint = fmt.Sprintf("did you mean %s?", s)
	}
	if len(names) > 0 { // A missing list of nodes has its own error.
		rep.Error(path, fmt.Sprintf("there is no node %q", node), hint)
	}
	return false
}

// validateNodeList requires that a list, if it is given, is not empty and names known nodes.
func validateNodeList(rep *report.Report, c *Config, nodes []string, path string) {
	validate.NotEmpty(rep, path, nodes, "list nodes, or remove the key")
	for i, n := range nodes {
		if n != "" {
			requireNode(rep, c, fmt.Sprintf("%s[%d]", path, i), n)
		}
	}
}
