package scaffold

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
)

// addition is a node that joins an existing cluster. The operator adds its lines to the configuration:
// init never edits YAML that may have been changed by hand.
type addition struct {
	folders
	host
	role  config.Role
	s     *setup // for the fence devices and the ledger's credentials
	notes []string
}

// add implements init --add and --add-arbiter.
func (s *setup) add(c *cobra.Command, flag string, json bool) (err error) {
	a := addition{s: s, role: config.Arbiter}
	allowed := []string{flag, "dir", "cluster", "output"}
	if flag == "add" {
		a.role, allowed = config.Member, slices.Concat(allowed, deviceFlags(), []string{"next-level", "etcd-cert", "etcd-key", "shared-ca"})
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(allowed, f.Name) {
			err = fmt.Errorf("--%s and --%s exclude each other", flag, f.Name)
		}
	})
	err = cmp.Or(err, parseHosts(&s.Members)(c.Flag(flag).Value.String()))
	if err == nil && len(s.Members) != 1 {
		err = fmt.Errorf("--%s takes one node, such as db3=10.0.0.8", flag)
	}
	if err != nil {
		return cli.UsageError(err)
	}
	if s.dir = cmp.Or(s.dir, c.Flag("cluster").Value.String()); s.dir == "" {
		if s.dir, err = findFolders(); err != nil {
			return cli.UsageError(err)
		}
	}
	if a.folders, err = readFolders(s.dir); err != nil {
		return err
	}
	a.host = s.Members[0]
	if err := a.check(); err != nil {
		return err
	}
	// The devices are checked in a configuration of their own, which needs some group.
	s.Cluster, s.Group, s.VIP, s.VRID, s.Interface = "trial", "trial", netip.MustParsePrefix("192.0.2.1/24"), 1, "eth0"
	s.terminal = cli.IsTerminal(c.InOrStdin())
	if err := s.plan.complete(c, s); err != nil {
		return err
	}
	if err := a.validate(); err != nil {
		return err
	}
	if err := a.write(); err != nil {
		return err
	}
	a.advise()
	if json {
		return cli.PrintJSON(c.OutOrStdout(), map[string]any{
			"nodes": map[string]string{a.Name: a.path()}, "lines": a.lines(), "notes": append([]string{}, a.notes...), "next": a.commands(),
		})
	}
	text := fmt.Sprintf("Wrote the directory %s. Add these entries to the existing sections of %s:\n\n%s\n%s"+
		"Open the firewalls for %s. Then edit that file, and apply it:\n\n  %s\n",
		a.path(), filepath.Join(a.dir, configName), a.lines(), strings.Join(append(a.notes, ""), "\n\n"),
		a.Name, strings.Join(a.commands(), "\n  "))
	_, err = fmt.Fprint(c.OutOrStdout(), cli.Fit(c.OutOrStdout(), text))
	return err
}

func (a *addition) path(file ...string) string {
	return filepath.Join(a.dir, a.Name, filepath.Join(file...))
}

func (a *addition) note(applies bool, format string, args ...any) {
	if applies {
		a.notes = append(a.notes, fmt.Sprintf(format, args...))
	}
}

func (a *addition) embedded() bool {
	return a.conf.Ledger.Etcd == nil && len(a.conf.Ledger.Arbiters) == 0
}

// check refuses an addition before any question is asked.
func (a *addition) check() error {
	for _, n := range a.conf.Cluster.Nodes {
		if address, _ := netip.ParseAddr(a.Address); strings.EqualFold(n.Name, a.Name) || n.Address == address {
			return fmt.Errorf("the cluster already has the node %s at %v; nothing was written", n.Name, n.Address)
		}
	}
	if err := a.checkAddress(); err != nil {
		return err
	}
	_, absent := os.Lstat(a.path())
	fenced := slices.ContainsFunc(a.conf.Groups, func(g config.Group) bool { return g.Protection == config.ProtectFence })
	switch {
	case absent == nil:
		return hint.With(fmt.Errorf("%s exists already; nothing was written", a.path()), "remove it if it is left from an earlier attempt or node")
	case a.role == config.Member && a.conf.ArbitersOnly():
		return cli.UsageError(errors.New("these are shared arbiters: write --add-arbiter"))
	case a.role == config.Arbiter && !a.embedded():
		return cli.UsageError(errors.New("the ledger is on etcd or shared arbiters, so this cluster needs no arbiter"))
	case a.role == config.Member && fenced && len(a.conf.Fencing) > 0 && len(a.s.plan.levels) == 0:
		return cli.UsageError(hint.With(fmt.Errorf("the members are fenced, so %s needs a fence device too", a.Name),
			"give it as for a new cluster, such as --ipmi "+a.Name+"=10.1.0.8 --ipmi-user fence; see solevip init --help"))
	case len(a.conf.Ledger.Arbiters) > 0 && a.s.ledger.authority == "":
		return cli.UsageError(errors.New("the ledger is on shared arbiters: name their authority's directory with --shared-ca"))
	}
	return nil
}

// checkAddress refuses a VIP, and an address family that no other node has.
func (a *addition) checkAddress() error {
	address, _ := netip.ParseAddr(a.Address)
	for _, g := range a.conf.Groups {
		for _, in := range g.Instances {
			if slices.ContainsFunc(in.All(), func(vip config.Address) bool { return vip.Prefix.Addr() == address }) {
				return hint.With(fmt.Errorf("%v is a VIP of the group %s; nothing was written", address, g.Name), "give the machine's own address")
			}
		}
	}
	if !slices.ContainsFunc(a.conf.Cluster.Nodes, func(n config.Node) bool { return !n.Address.IsValid() || n.Address.Is6() == address.Is6() }) {
		return fmt.Errorf("%s is of another address family than the other nodes; nothing was written", a.Address)
	}
	return nil
}

// validate checks the new entries together with the configuration. It ignores mistakes in the
// groups, which the operator has yet to edit.
func (a *addition) validate() error {
	_, err := config.Parse("", config.Merge([]byte(a.text), []byte(a.lines())), config.Options{})
	mistakes, _ := errors.AsType[config.Errors](err)
	for _, p := range mistakes {
		if p.Section == "fencing" || strings.HasPrefix(p.Key, "cluster.nodes") {
			return hint.With(fmt.Errorf("%s: %s; nothing was written", p.Key, p.What), p.Hint)
		}
	}
	return nil
}

// lines returns the node's entries, below the keys that they belong to.
func (a *addition) lines() string {
	role := ""
	if a.role == config.Arbiter {
		role = ", role: arbiter"
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "cluster:\n  nodes:\n    %s: {address: %s%s}\n", yamlText(a.Name), yamlText(a.Address), role)
	a.s.plan.render(&b, a.s.Members, func(file string) string { return yamlText(filepath.Join(perm.ConfigDir, file)) })
	return b.String()
}

// advise notes what else the new node changes.
func (a *addition) advise() {
	if a.role == config.Member {
		a.note(strings.Contains(a.text, " members:"), "If a group lists its members, add %s there too.", a.Name)
		for _, g := range a.conf.Groups {
			a.note(g.NodePort != 0, "Add %s to the clients' lists of hosts, and to their haproxy.cfg, with port %d.", a.Name, g.NodePort)
		}
	}
	voters := len(a.conf.Cluster.Nodes) + 1
	a.note(a.embedded() && voters%2 == 0, "Warning: %d voters tolerate only as many failures as %d voters do, and a split into halves leaves no quorum.\n"+
		`Afterwards remove an arbiter, or add another node: see "Adding and removing nodes" in docs/operation.md.`, voters, voters-1)
}

// write makes the node's directory, and gives the other members the secrets of its fence devices.
func (a *addition) write() (err error) {
	files, lacking, err := a.inherited(a.nodes(a.role), a.Name)
	if err != nil {
		return err
	}
	byPath := map[string]nodeFile{}
	for _, member := range a.nodes(config.Member) {
		for _, f := range a.s.plan.filesFor(member) {
			path := filepath.Join(a.dir, member, f.name)
			if old, err := os.ReadFile(path); err == nil && !bytes.Equal(old, f.content) {
				return hint.With(fmt.Errorf("%s exists with other content; nothing was written", path), "remove it if it is out of date, or rename yours")
			}
			byPath[path] = f
		}
	}
	own := map[string][]byte{}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(a.path()))
		}
	}()
	if err := a.credentials(own); err != nil {
		return err
	}
	for name, content := range own {
		files[name] = nodeFile{name, content, 0o600}
	}
	for _, f := range files {
		byPath[a.path(f.name)] = f
	}
	if err := os.Mkdir(a.path(), 0o700); err != nil {
		return err
	}
	if _, err := a.link(); err != nil {
		return err
	}
	if err := clusterdir.LinkConfig(a.path()); err != nil {
		return err
	}
	for path, f := range byPath {
		if err := os.WriteFile(path, f.content, f.mode); err != nil {
			return err
		}
	}
	lacking = slices.DeleteFunc(lacking, func(name string) bool { return own[name] != nil })
	a.note(len(lacking) > 0, "Put the node's own %s into %s, with mode 0600.", strings.Join(lacking, ", "), a.path())
	return nil
}

// credentials adds the node's certificates. It issues one only from the CA that a present node's is from.
func (a *addition) credentials(files map[string][]byte) (err error) {
	peer, authority := a.conf.Cluster.Nodes[0].Name, filepath.Join(a.dir, authorityDir)
	from := filepath.Join(a.dir, peer, peer)
	paths := map[string]string{cert.AuthorityCert: filepath.Join(a.dir, peer, cert.AuthorityCert)}
	pair, err := input.KeyPair(from+".crt", from+".key")
	var chain []byte
	if ca := signer(authority); err == nil && ca != nil && pair.Leaf.CheckSignatureFrom(ca) == nil {
		issued, err := issueOrRenew(authority, "", a.Name)
		if err != nil {
			return err
		}
		paths[a.Name+".crt"], paths[a.Name+".key"] = issued.Cert, issued.Key
		peers, _ := input.Certificates(from + ".crt")
		chain = intermediates(ca, peers)
	} else {
		a.note(true, "%s needs a certificate from the nodes' CA, whose key is not in %s.", a.Name, authority)
	}
	for name, path := range paths {
		if files[name], err = os.ReadFile(path); err != nil {
			return err
		}
	}
	if len(chain) > 0 {
		files[a.Name+".crt"] = append(files[a.Name+".crt"], chain...)
	}
	l := &a.s.ledger
	l.shared, l.joins = a.conf.Ledger.Arbiters, true
	err = l.addFiles(files, a.s.sources, a.conf.Cluster.Name, a.Name)
	delete(files, ledgerCA) // the other members' may list more authorities
	return err
}

// issueOrRenew accepts a certificate that is left from an earlier attempt or node, and replaces it.
func issueOrRenew(authority, cluster, node string) (cert.Files, error) {
	switch _, err := os.Stat(filepath.Join(authority, cluster, node+".crt")); {
	case err == nil && node != authorityDir:
		return cert.Renew(authority, cluster, node)
	case cluster != "":
		return cert.Admit(authority, cluster, node)
	}
	return cert.Issue(authority, node)
}

// commands are the steps that remain.
func (a *addition) commands() []string {
	all := []string{"editor " + shellPath(filepath.Join(a.dir, configName)), applyCommand(a.dir)}
	for _, g := range a.conf.Groups {
		if g.Database != nil && a.role == config.Member {
			all = append(all, fmt.Sprintf("ssh -t root@%s solevip db init %s   # replaces the data on %[1]s, and asks first", a.Name, g.Name))
		}
	}
	return all
}
