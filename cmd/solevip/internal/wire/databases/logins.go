package databases

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/logincheck"
)

const (
	loginsWithin  = 5 * time.Second // for all members' answers
	resolveWithin = time.Second     // for the names in one certificate
)

// Logins collects what clients rely on at each member of a group, and leaves out the members that
// don't answer. The error is that of this node's server.
func Logins(ctx context.Context, conf config.Config, self string, g config.Group,
	own database.Driver) (logincheck.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, loginsWithin)
	defer cancel()
	out := logincheck.Group{Name: g.Name, VIPs: vipsOf(conf, g.Name)}
	out.ReplicationVerifies, out.MakesCertificates = usesOwnCA(g), makesCertificates(g)
	facts, errs := make([]logincheck.Facts, len(g.Members)), make([]error, len(g.Members))
	peers, unusable := peerClient(conf, self)
	var all sync.WaitGroup
	for i, node := range g.Members {
		all.Go(func() {
			if node == self {
				facts[i], errs[i] = loginFacts(ctx, own, out.VIPs)
			} else if errs[i] = unusable; unusable == nil {
				errs[i] = peers.GetLogins(ctx, node, g.Name, &facts[i])
			}
		})
	}
	all.Wait()
	var err error
	for i, node := range g.Members {
		m := logincheck.Member{Node: node, Host: node, Facts: facts[i]}
		if n, _ := conf.Node(node); n.Address.IsValid() { // a node's name needn't resolve
			m.Host = n.Address.String()
		}
		if errs[i] == nil {
			out.Members = append(out.Members, m)
		} else if node == self {
			err = errs[i]
		}
	}
	return out, err
}

// loginFacts adds the names of this machine to the facts of its server.
func loginFacts(ctx context.Context, server database.Driver, vips []netip.Addr) (logincheck.Facts, error) {
	facts, err := server.Logins(ctx)
	host, _ := os.Hostname()             // without it the node's name still counts
	addresses, _ := net.InterfaceAddrs() // likewise
	own := func(a netip.Addr) bool {
		return a.IsLoopback() || !slices.Contains(vips, a) && slices.ContainsFunc(addresses, func(local net.Addr) bool {
			prefix, err := netip.ParsePrefix(local.String())
			return err == nil && prefix.Addr() == a
		})
	}
	ctx, cancel := context.WithTimeout(ctx, resolveWithin)
	defer cancel()
	facts.FindOwnNames(ctx, host, own, net.DefaultResolver.LookupNetIP)
	return facts, err
}

// vipsOf lists the addresses that lead to a group's servers, also those for readers.
func vipsOf(conf config.Config, group string) (out []netip.Addr) {
	for _, g := range conf.Groups {
		if g.Name != group && g.Reads != group {
			continue
		}
		for _, in := range g.Instances {
			for _, a := range in.All() {
				out = append(out, a.Prefix.Addr())
			}
		}
	}
	return out
}
