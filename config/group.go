package config

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/printable"
)

// Protection is what a group demands before a claim.
type Protection string

// The protections, weakest first.
const (
	ProtectVRRP  Protection = "vrrp"
	ProtectLease Protection = "lease"
	ProtectFence Protection = "fence"
)

// Group is the addresses, services and hooks that move together.
type Group struct {
	Name       string     `mapstructure:"name"`
	Protection Protection `mapstructure:"protection" default:"fence" oneof:"vrrp lease fence"`
	// Accept lists the kinds of evidence about a former holder that suffice for a claim.
	Accept []string `mapstructure:"accept" computed:"released, new-boot-physical, power-off-verified, operator-attested" hint:"write accept: [released, power-off-verified], with or without new-boot and operator-attested"`
	// NewBootAnywhere means that the file names new-boot. That evidence then also counts for a
	// virtual machine, which may have been started elsewhere.
	NewBootAnywhere bool `mapstructure:"-" json:"-"`
	// Members are the nodes that may hold the group, in the order of cluster.nodes.
	Members []string `mapstructure:"members" computed:"every node with the role member" hint:"write members: [db1, db2]"`
	// Priority has a value for each member; the live member with the highest gets the group. 255
	// marks the address owner (RFC 9568 §5.2.4), which only a group with protection vrrp can have.
	Priority map[string]uint8 `mapstructure:"priority" computed:"100" range:"1-255" entry:"NODE" hint:"write a number from 1 to 254 for each node: {db1: 200, db2: 100}"`
	// Preempt hands the group to a returning node of higher priority. A protected group moves by a
	// switchover.
	Preempt bool `mapstructure:"preempt" default:"false"`
	// PreemptDelays says how long each member waits before it preempts. It is nil if none waits.
	PreemptDelays map[string]time.Duration `mapstructure:"preempt_delay" computed:"0s" short:"*" range:"0s-1000s" entry:"NODE" json:",omitempty" hint:"write preempt_delay: 10s, or {db1: 10s, db2: 0s} where the nodes differ"`
	// StartDelay is how long a node stays out of the group after it starts.
	StartDelay time.Duration `mapstructure:"start_delay" default:"0s" range:"0s-1h"`
	Instances  []Instance    `mapstructure:"instances" hint:"write instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]"`
	Database   *Database     `mapstructure:"database" short:"kind" hint:"write database: mariadb, database: mysql, or database: postgresql"`
	// NodePort is a TCP port that leads to the database server, and is open only on the holder.
	NodePort uint16 `mapstructure:"node_port" range:"1024-65535" json:",omitempty" hint:"write node_port: 5000"`
	// Reads names a group with a database. This group's addresses then serve readers, on a
	// healthy replica.
	Reads string `mapstructure:"reads"`
	// MaxLag is how far a replica may lag, and still serve the readers. Zero is no limit.
	MaxLag time.Duration `mapstructure:"max_lag" default:"0s" range:"0s-24h" json:",omitempty"`
	// Services start from the top and stop from the bottom.
	Services []Service `mapstructure:"services" each:"marker" json:",omitempty" hint:"write services: [{unit: nginx}]: a list, with one unit, mount or agent in each item"`
	Hooks    Hooks     `mapstructure:"hooks"`
	Announce Announce  `mapstructure:"announce"`
	// Checks say whether a node is fit to hold the group. Every member runs them.
	Checks []Check `mapstructure:"checks" hint:"write checks: [{tcp: {address: \"127.0.0.1:3306\"}}]: a list, one kind in each"`
	// VirtualServers balance the group's addresses over real servers.
	VirtualServers []VirtualServer `mapstructure:"virtual_servers" entry:"NAME" json:",omitempty" hint:"write www: {addresses: [...], forwarding: direct, real_servers: [...]}"`
}

// MayHold reports whether a node is a member of the group.
func (g Group) MayHold(node string) bool { return slices.Contains(g.Members, node) }

// VIPs lists the addresses of all instances.
func (g Group) VIPs() (all []netip.Addr) {
	for _, in := range g.Instances {
		for _, a := range in.All() {
			all = append(all, a.Prefix.Addr())
		}
	}
	return all
}

// ServiceList returns the services as the daemon runs them.
func (g Group) ServiceList() (list service.List) {
	for _, s := range g.Services {
		list = append(list, s.spec())
	}
	return list
}

// CountsNewBoot reports whether a new boot of a node may prove the end of the old one.
func (g Group) CountsNewBoot() bool { return slices.Contains(g.Accept, newBoot) }

// MarkAddress returns the address whose lease decides whether a group's marks of a family are
// balanced. It is invalid when the group has none.
func (g Group) MarkAddress(family string) netip.Addr {
	for _, in := range g.Instances {
		for _, a := range in.All() {
			if ip := a.Prefix.Addr(); a.Bind && familyKey(ip) == family && !(ip.Is6() && ip.IsLinkLocalUnicast()) {
				return ip
			}
		}
	}
	return netip.Addr{}
}

// Announce configures how neighbours learn where the addresses are.
type Announce struct {
	// Repeat is the number of announcements of each address in a burst.
	Repeat int `mapstructure:"repeat" default:"5" range:"1-100"`
	// Interval is the time between them. Zero sends them all at once.
	Interval time.Duration `mapstructure:"interval" default:"20ms" range:"0s-10s"`
	// Delay is the time until the second burst. Zero sends none.
	Delay time.Duration `mapstructure:"delay" default:"5s" range:"0s-1h"`
	// Refresh is the time between later bursts. Zero sends none.
	Refresh time.Duration `mapstructure:"refresh" default:"1m" range:"0s-24h"`
	// RefreshRepeat is the number of announcements in each later burst.
	RefreshRepeat int `mapstructure:"refresh_repeat" default:"1" range:"1-100"`
	// Verify pings the gateway to find out whether it has learnt the new place.
	Verify bool `mapstructure:"verify" default:"true"`
}

var groupName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,31}$`)

func validateGroups(rep *report.Report, c *Config) {
	names := c.groupNames()
	validate.Names(rep, "groups", names, groupName, "use letters, digits, hyphens and underscores, at most 32, and begin with a letter or digit")
	if !rep.Has("groups") && len(c.VirtualServers) == 0 && (len(c.members()) > 0 || len(c.Cluster.Nodes) == 0) {
		rep.Error("groups", "is missing", "describe at least one group of addresses under groups")
	}
	validate.NotEmpty(rep, "groups", names, "describe at least one group of addresses")
	seen := newConflicts(c)
	for i := range c.Groups {
		g := &c.Groups[i]
		p := "groups." + g.Name
		validateMembers(rep, c, g, p)
		validatePriority(rep, c, g, p)
		validateAccept(rep, c, g, p+".accept")
		validatePreempt(rep, c, g, p)
		requireInstances(rep, g, p)
		for j := range g.Instances {
			validateInstance(rep, c, g, &g.Instances[j], fmt.Sprintf("%s.instances[%d]", p, j))
			seen.add(rep, g, &g.Instances[j], fmt.Sprintf("%s.instances[%d]", p, j))
		}
		validateInstanceNames(rep, g, p)
		validateDatabase(rep, c, g, p+".database")
		validateReads(rep, c, g, p+".reads")
		validateMaxLag(rep, g, p+".max_lag")
		validateHooks(rep, c, g, p+".hooks")
		validateUnfenced(rep, g, p)
		validateChecks(rep, c, g, p+".checks")
		validateWeights(rep, g, p+".checks")
		if g.Protection == ProtectFence && !rep.HasError(p+".protection") {
			validateFenced(rep, c, g, p)
		}
	}
	validateNodePorts(rep, c)
}

// validateMembers fills in the nodes that may hold the group, in the order of cluster.nodes.
func validateMembers(rep *report.Report, c *Config, g *Group, path string) {
	p := path + ".members"
	all := c.members()
	if !rep.Has(p) {
		g.Members = all
	}
	for i, m := range g.Members {
		at := fmt.Sprintf("%s[%d]", p, i)
		switch n, _ := c.Node(m); {
		case m == "" || !requireNode(rep, c, at, m):
		case n.Role == Arbiter:
			rep.Error(at, m+" is an arbiter, which never holds a group", "remove it, or give it the role member")
		case slices.Contains(g.Members[:i], m):
			rep.Error(at, m+" is here twice", "remove one")
		}
	}
	switch {
	case rep.Has(p) && len(g.Members) == 0 && !rep.HasError(p):
		rep.Error(p, "is empty", "list the nodes that may hold the group, or remove the key: then every member may")
	case len(g.Members) == 1 && len(all) > 1:
		rep.Warn(p, "only "+g.Members[0]+" may hold the group, so no other node can take over", "list another member")
	}
	g.Members = slices.DeleteFunc(slices.Clone(all), func(n string) bool { return !slices.Contains(g.Members, n) })
}

// validateMemberKeys requires that the keys of a mapping are members of the group.
func validateMemberKeys(rep *report.Report, c *Config, g *Group, path string, nodes []string) {
	for _, n := range nodes {
		if p := report.Join(path, n); requireNode(rep, c, p, n) && !g.MayHold(n) {
			rep.Error(p, n+" may not hold the group", "remove it, or make it a member")
		}
	}
}

// validatePriority fills in a priority for each member.
func validatePriority(rep *report.Report, c *Config, g *Group, path string) {
	p := path + ".priority"
	validateMemberKeys(rep, c, g, p, slices.Sorted(maps.Keys(g.Priority)))
	full := map[string]uint8{}
	for _, m := range g.Members {
		if full[m] = g.Priority[m]; full[m] == 0 {
			full[m] = 100
		}
	}
	g.Priority = full
	validateOwner(rep, g, p)
}

// validateOwner restricts priority 255, which marks the address owner (RFC 9568 §1.7). A group has
// at most one owner, and none if a ledger decides who holds it.
func validateOwner(rep *report.Report, g *Group, path string) {
	owner := ""
	for _, m := range g.Members {
		at := report.Join(path, m)
		switch {
		case g.Priority[m] != 255:
		case g.Protection != ProtectVRRP && !rep.HasError("groups."+g.Name+".protection"):
			rep.Error(at, fmt.Sprintf("255 is for the owner of the addresses, and in a group with protection: %s the ledger decides the holder", g.Protection),
				"write a number from 1 to 254: the highest comes first, too")
		case owner != "":
			rep.Error(at, fmt.Sprintf("255 is for the owner of the addresses, and that is %s already: two owners would both be active", owner), "write a number from 1 to 254")
		default:
			owner = m
		}
	}
}

// validatePreempt fills in a delay for each member.
func validatePreempt(rep *report.Report, c *Config, g *Group, path string) {
	if g.Preempt && g.Reads != "" {
		rep.Error(path+".preempt", "a read-only VIP follows the roles of "+g.Reads+", so priorities don't move it", "remove it")
	}
	named := maps.Clone(g.PreemptDelays)
	delete(named, "*")
	validateMemberKeys(rep, c, g, path+".preempt_delay", slices.Sorted(maps.Keys(named)))
	full, longest := map[string]time.Duration{}, time.Duration(0)
	for _, m := range g.Members {
		d, ok := named[m]
		if !ok {
			d = g.PreemptDelays["*"]
		}
		full[m], longest = d, max(longest, d)
	}
	if g.PreemptDelays = full; longest == 0 {
		g.PreemptDelays = nil
	}
	if longest > 0 && !g.Preempt && !rep.HasError(path+".preempt") {
		rep.Error(path+".preempt_delay", "there is nothing to delay without preempt: true", "remove it")
	}
}

const (
	newBoot = "new-boot"
	// newBootPhysical is the default's word for a reboot, which counts only on a physical machine. After
	// validation it appears in [Group.Accept] as newBoot, without [Group.NewBootAnywhere].
	newBootPhysical = "new-boot-physical"
)

var (
	// requiredEvidence cannot be left out: it is certain, and a group without it could be blocked
	// for ever.
	requiredEvidence = []string{"released", "power-off-verified"}
	// optionalEvidence is for each group to trust or not.
	optionalEvidence = []string{newBoot, "operator-attested", watchdogAssumed}
	// defaultEvidence lacks a watchdog's reset, which the file must name.
	defaultEvidence = []string{"released", newBoot, "power-off-verified", "operator-attested"}
)

// validateAccept fills in the evidence that suffices for a group.
func validateAccept(rep *report.Report, c *Config, g *Group, path string) {
	all := append(slices.Clone(defaultEvidence), newBootPhysical, watchdogAssumed, standbyDetached)
	switch {
	case rep.HasError(path):
		return
	case rep.Has(path) && g.Protection == ProtectVRRP:
		rep.Error(path, "has no meaning under protection: vrrp, which asks for no evidence", "remove it")
		return
	case g.Protection == ProtectVRRP:
		return
	case !rep.Has(path) || slices.Equal(g.Accept, []string{standbyDetached}):
		g.Accept = slices.Concat(defaultEvidence, g.Accept)
		return
	}
	for _, k := range g.Accept {
		if !slices.Contains(all, k) {
			rep.Error(path, fmt.Sprintf("%q is no evidence that can be accepted", k), "choose among "+strings.Join(all, ", "))
		}
	}
	for _, k := range requiredEvidence {
		if !slices.Contains(g.Accept, k) {
			rep.Error(path, fmt.Sprintf("%q is missing, and a group without it could be blocked for ever", k),
				"add it; only "+printable.List(optionalEvidence)+" may be left out")
		}
	}
	g.NewBootAnywhere = slices.Contains(g.Accept, newBoot)
	if i := slices.Index(g.Accept, newBootPhysical); i >= 0 {
		if g.Accept[i] = newBoot; g.NewBootAnywhere {
			rep.Error(path, newBoot+" also counts on a virtual machine, and "+newBootPhysical+" doesn't",
				"keep one of them")
		}
	}
	if slices.Contains(g.Accept, watchdogAssumed) {
		validateWatchdogEvidence(rep, c, g, path)
	}
}

// validateFenced requires a way to fence each member of a group with protection fence.
func validateFenced(rep *report.Report, c *Config, g *Group, path string) {
	var unfenced []string
	for _, m := range g.Members {
		switch {
		case rep.Has("fencing."+m) || rep.HasError("cluster.nodes."+m+".role"):
		case c.hasWatchdog(m) && slices.Contains(g.Accept, watchdogAssumed):
			rep.Warn(path+".accept", fmt.Sprintf("%s is fenced only by its watchdog: while that can't be armed, a failover needs an operator", m), "add fencing for "+m)
		default:
			unfenced = append(unfenced, m)
		}
	}
	if len(unfenced) == 0 {
		return
	}
	at := path
	if rep.Has(path + ".protection") {
		at += ".protection"
	}
	who := strings.Join(unfenced, " and ")
	rep.Error(at, "protection is fence, but no fence device is configured for "+who,
		fmt.Sprintf("add fencing for %s, or write protection: lease to fail over without fencing once the holder's lease has expired", who))
}

// validateReads requires that the readers' addresses are a protected group of their own, which
// refers to a group with a database.
func validateReads(rep *report.Report, c *Config, g *Group, path string) {
	if g.Reads == "" || rep.HasError(path) {
		return
	}
	i := slices.IndexFunc(c.Groups, func(o Group) bool { return o.Name == g.Reads })
	switch {
	case i < 0:
		rep.Error(path, fmt.Sprintf("no group is called %q", g.Reads), "write the name of the group that has the database")
	case g.Database != nil || c.Groups[i].Database == nil:
		rep.Error(path, "is for another group than the one with the database", "write database in the group with the primary's VIP, and reads in a separate group with the read-only VIP")
	case g.Protection == ProtectVRRP:
		rep.Error(path, "needs the ledger to find the synchronous standby, and a group with protection: vrrp doesn't use the ledger", "write protection: lease: a read-only VIP needs no fencing")
	}
}

// shortestLag is the least max_lag. Even half of it exceeds the two heartbeats by which the reports
// of a healthy pair may differ.
const shortestLag = 5 * time.Second

func validateMaxLag(rep *report.Report, g *Group, path string) {
	switch {
	case g.MaxLag == 0 || rep.HasError(path):
	case g.Reads == "":
		rep.Error(path, "is only for a group with reads", "write it beside reads, in the group with the read-only VIP")
	case g.MaxLag < shortestLag:
		rep.Error(path, fmt.Sprintf("%v is below %v: the lag is measured in heartbeats, one a second", g.MaxLag, shortestLag), "write max_lag: 30s, or leave it out for no limit")
	}
}

// resolveGroups resolves the groups that this node may hold. If [Options.Apart] is set, it returns
// their errors by group instead of reporting them.
func resolveGroups(rs *resolver, c *Config) map[string][]report.Entry {
	excluded := map[string][]report.Entry{}
	for i := range c.Groups {
		switch g := &c.Groups[i]; {
		case rs.o.Node != "" && !g.MayHold(rs.o.Node):
		case rs.o.Apart == nil:
			resolveGroup(rs, g)
		default:
			if errs := rs.rep.DivertErrors(func() { resolveGroup(rs, g) }); len(errs) > 0 {
				excluded[g.Name] = errs
			}
		}
	}
	return excluded
}

func resolveGroup(rs *resolver, g *Group) {
	p := "groups." + g.Name
	resolveServices(rs, g, p+".services")
	resolveHooks(rs, g.Hooks, p+".hooks")
	resolveChecks(rs, g, p+".checks")
	if g.Database != nil {
		resolveDatabase(rs, g.Database, p+".database")
	}
	for i := range g.Instances {
		resolveInstance(rs, &g.Instances[i], fmt.Sprintf("%s.instances[%d]", p, i))
	}
}
