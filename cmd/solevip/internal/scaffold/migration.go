package scaffold

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/config/keepalived"
	"github.com/solevip/solevip/internal/text/printable"
)

// groupFlags are the flags of init that describe its one group. Import has keepalived's instead.
var groupFlags = []string{
	"group", "vip", "vrid", "interface", "node-port", "arbiters-only",
	"database", "database-password-file", "async", "accept",
}

// Migration sets up a cluster as init does, with the groups of keepalived's routers.
type Migration struct {
	s     *setup
	flags []*pflag.Flag
}

// NewMigration adds the flags of init to a command, except those that describe a group.
func NewMigration(c *cobra.Command) *Migration {
	model := &cobra.Command{}
	m := &Migration{s: newSetup(model)}
	c.Flags().SortFlags = false
	model.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(groupFlags, f.Name) {
			c.Flags().AddFlag(f)
			m.flags = append(m.flags, f)
		}
	})
	c.Flags().Lookup("members").Usage = "the routers, as HOSTNAME=IP,HOSTNAME=IP, in the order of their files"
	return m
}

// Wanted reports whether one of these flags was given.
func (m *Migration) Wanted() bool {
	return slices.ContainsFunc(m.flags, func(f *pflag.Flag) bool { return f.Changed })
}

// Files returns the arguments without the device of "--watchdog DEVICE".
func (m *Migration) Files(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), m.s.plan.takeWatchdog)
}

// Members asks for what the flags leave open about the cluster, and returns its members.
func (m *Migration) Members(c *cobra.Command) (members []keepalived.Member, err error) {
	err = m.s.complete(c)
	for _, h := range m.s.Members {
		address, _ := netip.ParseAddr(h.Address) // the configuration's check refuses one with a port
		members = append(members, keepalived.Member{Name: h.Name, Address: address})
	}
	return members, err
}

// Write completes the fence devices, writes the nodes' directories, and prints the next steps.
// With json it prints the result and the import's notes instead.
func (m *Migration) Write(c *cobra.Command, res keepalived.Result, json bool) error {
	m.s.imported = res.Protected
	return m.s.finish(c, json, map[string]any{"notes": res.Notes})
}

// replacementSteps says how solevip replaces keepalived. keepalived ignores leases, and preempts a
// holder that never yields. So the cluster must have no quorum until the last keepalived has stopped.
// The built-in ledger ensures that, because it forms only when all nodes run. Any other has a
// quorum from the start, so no member may start before then. A running solevip with protection
// vrrp is as dangerous as keepalived, and stops at the same point.
func (s *setup) replacementSteps(b *strings.Builder, dir string) {
	b.WriteString("Install solevip on each node, and copy its files:\n\n")
	for _, n := range s.Nodes() {
		fmt.Fprintf(b, "  scp %s/* root@%s:%s/", shellPath(filepath.Join(dir, n.Name)), n.Name, perm.ConfigDir)
		if slices.Contains(s.Members, n) {
			fmt.Fprintf(b, "   # from %s", printable.Line(s.imported.Source(n.Name)))
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(b, `
%s

Then replace keepalived, or a solevip without protection. Keep this order, and stop at a command
that fails. The VIPs are down for a few seconds after the last router stops. Never start keepalived
again while solevip runs on any router: both would hold the VIPs. For a second attempt and the way
back, see docs/keepalived.md.

`, s.ledger.needs(true))
	const start = "systemctl enable --now solevip"
	// A script could start a unit that is only disabled. But systemd can't mask a unit file in /etc.
	const stop = "(systemctl mask --now keepalived || systemctl disable --now keepalived)"
	for _, n := range s.Arbiters {
		fmt.Fprintf(b, "  ssh root@%s %s-arbiter\n", n.Name, start)
	}
	var late strings.Builder
	for i, n := range slices.Backward(s.Members) {
		node := "$(hostname -s)" // the daemon would not start if that is not the member's name
		if strings.Contains(n.Name, ".") {
			node = n.Name
		}
		fmt.Fprintf(b, "  ssh root@%s 'solevip check --node %s &&\n    %s &&\n    ", n.Name, node, stop)
		if i > 0 && s.ledger.elsewhere() {
			fmt.Fprintf(&late, "  ssh root@%s %s\n", n.Name, start)
			b.WriteString("systemctl disable --now solevip")
		} else {
			b.WriteString("systemctl enable solevip && systemctl restart solevip")
		}
		b.WriteString("'\n")
	}
	b.WriteString(late.String() + "\n")
}

// evacuation returns the commands that move a member's groups away before its power is cut.
func evacuation(conf config.Config, member, peer string) (commands string) {
	for _, g := range conf.Groups {
		others := slices.DeleteFunc(slices.Clone(g.Members), func(n string) bool { return n == member })
		if !g.MayHold(member) || len(others) == 0 {
			continue
		}
		to := others[max(0, slices.Index(others, peer))]
		commands += fmt.Sprintf("  ssh root@%s solevip switchover %s --to %s\n", peer, g.Name, to)
	}
	return commands
}
