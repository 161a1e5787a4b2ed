package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
)

// Ledger configures how the nodes agree on the holder of each group.
type Ledger struct {
	Backend string `mapstructure:"backend" default:"raft" oneof:"raft etcd remote"`
	Etcd    *Etcd  `mapstructure:"etcd"`
	// TTL is the shortest of the defaults if the file has none; see [DefaultTTL].
	TTL time.Duration `mapstructure:"ttl" computed:"3s, 4s or 10s" range:"600ms-60s"`
	// Margin is how long before a lease's deadline its addresses are down.
	Margin time.Duration `mapstructure:"margin" computed:"50ms + ttl/60" range:"25ms-10s"`
	// Failsafe lets a holder go on without the ledger while all its heirs promise not to take over.
	Failsafe bool `mapstructure:"failsafe" computed:"true if possible"`
	// Arbiters are the addresses of the nodes that keep the ledger with backend remote. Validation
	// adds the default port.
	Arbiters []string `mapstructure:"arbiters" hint:"list the address of every arbiter: arbiters: [10.0.9.1, 10.0.9.2, 10.0.9.3]"`
	// TLS authenticates this node to those arbiters.
	TLS TLS `mapstructure:"tls" hint:"write tls: {ca: ..., cert: ..., key: ...}"`
}

const (
	backendRaft   = "raft"
	backendEtcd   = "etcd"
	backendRemote = "remote"
	arbiterPort   = 7420 // where arbiters listen, unless their file says otherwise
)

// validateTiming fills in the ledger's times, and refuses those with which an election alone could
// cost a lease.
func validateTiming(rep *report.Report, c *Config) {
	fillInTTL(rep, c)
	l := &c.Ledger
	if l.Margin == 0 {
		l.Margin = defaultMargin(l.TTL)
	}
	c.Timing = timingOf(l.TTL, l.Margin)
	t, election := c.Timing, electionTakes*c.Timing.Heartbeat
	if t.Slack() >= election {
		return
	}
	rep.Error("ledger.margin", fmt.Sprintf(
		"unsafe timing: ttl %v - renewal interval %v - margin %v leaves %v, less than an election takes, %v (%d heartbeats of %v)",
		t.TTL, t.RenewInterval, t.Margin, t.Slack(), election, electionTakes, t.Heartbeat),
		fmt.Sprintf("write a margin of at most %v, or a longer ttl", t.TTL-t.RenewInterval-election))
}

// validateRemote validates the keys of backend remote, and adds the default port to the arbiters'
// addresses.
func validateRemote(rep *report.Report, c *Config) {
	l := &c.Ledger
	remote := l.Backend == backendRemote
	for _, key := range []string{"arbiters", "tls"} {
		p := "ledger." + key
		if !remote && rep.Has(p) && !rep.HasError("ledger.backend") {
			rep.Error(p, "is of no use while the ledger is kept by "+l.Backend, "add backend: remote, or remove it")
		}
	}
	if !remote || c.ArbitersOnly() { // validateArbitersOnly reports the second case.
		return
	}
	if !rep.Has("ledger.arbiters") {
		rep.Error("ledger.arbiters", "is missing", "list the address of every arbiter: arbiters: [10.0.9.1, 10.0.9.2, 10.0.9.3]")
	}
	for i, a := range l.Arbiters {
		p := fmt.Sprintf("ledger.arbiters[%d]", i)
		full, ok := arbiterAddress(a)
		switch {
		case !ok:
			rep.Error(p, fmt.Sprintf("%q is not an IP address", a), "write an IP address, with :port if it isn't "+strconv.Itoa(arbiterPort))
		case slices.Contains(l.Arbiters[:i], full):
			rep.Error(p, a+" is here twice", "list every arbiter once")
		default:
			l.Arbiters[i] = full
		}
	}
	if n := len(l.Arbiters); rep.Has("ledger.arbiters") && !rep.HasError("ledger.arbiters") {
		switch {
		case n == 0:
			rep.Error("ledger.arbiters", "is empty", "list the address of every arbiter")
		case n < 3:
			rep.Warn("ledger.arbiters", fmt.Sprintf("lists only %d, so the loss of one arbiter can stop failovers", n), "list all of them: three or five")
		}
	}
	for _, n := range c.Cluster.Nodes {
		if n.Role == Arbiter {
			rep.Error("cluster.nodes."+n.Name, "is an arbiter, and this cluster's ledger is kept by others", "remove it: the arbiters are those in ledger.arbiters")
		}
	}
	validateTenantTLS(rep, l.TLS)
}

// validateTenantTLS requires the certificate that a tenant presents to shared arbiters.
func validateTenantTLS(rep *report.Report, t TLS) {
	const issue = "the arbiters' operator makes them with solevip cert issue --cluster CLUSTER NODE"
	if !rep.Has("ledger.tls") {
		rep.Error("ledger.tls", "is missing", "write tls: {ca: ..., cert: ..., key: ...}; "+issue)
		return
	}
	validateTLSFiles(rep, "ledger.tls", t, issue)
}

// arbiterAddress returns an address with its port, or false if the text is not a host's address.
func arbiterAddress(text string) (string, bool) {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil && isHostAddress(a) {
		return netip.AddrPortFrom(a, arbiterPort).String(), true
	}
	if ap, err := netip.ParseAddrPort(text); err == nil && isHostAddress(ap.Addr()) && ap.Port() > 0 {
		return ap.String(), true
	}
	return "", false
}

func isHostAddress(a netip.Addr) bool {
	return !a.IsUnspecified() && !a.IsMulticast() && a != broadcast
}

// resolveLedger reads the credentials of the backend in use, and cluster.tls where the daemon needs it.
func resolveLedger(rs *resolver, c *Config) {
	var needed bool
	switch {
	case c.Ledger.Etcd != nil:
		resolveEtcd(rs, c.Ledger.Etcd)
		// By default, unusable files cost only failsafe: older releases ran without reading them.
		needed = c.Ledger.Failsafe && rs.rep.Has("ledger.failsafe")
	case c.Ledger.Backend == backendRemote:
		resolveTLS(rs, "ledger.tls", c.Ledger.TLS)
	default:
		needed = c.Protected()
	}
	copies := func(g Group) bool { return g.Database != nil && g.MayHold(rs.o.Node) }
	if needed || slices.ContainsFunc(c.Groups, copies) {
		resolveTLS(rs, "cluster.tls", c.Cluster.TLS)
	}
}
