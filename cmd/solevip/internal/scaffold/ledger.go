package scaffold

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
)

// These are a node's files for etcd or for shared arbiters.
const (
	ledgerCA       = "ledger-ca.crt"
	ledgerCert     = "{node}-ledger.crt"
	ledgerKey      = "{node}-ledger.key"
	ledgerPassword = "ledger.password"
)

// ledger holds the flags that choose another ledger than the cluster's own.
type ledger struct {
	etcd                   []string
	etcdTLS                config.TLS
	etcdUser, etcdPassword string
	etcdInsecure           bool

	shared    []string
	authority string // of the shared arbiters

	arbitersOnly bool
	joins        bool // the cluster exists, so a certificate of its name is its own

	issued []string // the files that init added to the arbiters' authority
}

func (l *ledger) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringSliceVar(&l.etcd, "etcd", nil, "keep the ledger on etcd: the client URL of every member")
	f.StringVar(&l.etcdTLS.CA, "etcd-ca", "", "file with the certificate of etcd's authority")
	f.StringVar(&l.etcdTLS.Cert, "etcd-cert", "", "file with the client certificate for etcd; {node} stands for each member")
	f.StringVar(&l.etcdTLS.Key, "etcd-key", "", "file with its key; {node} stands for each member")
	f.StringVar(&l.etcdUser, "etcd-user", "", "user name on etcd")
	f.StringVar(&l.etcdPassword, "etcd-password-file", "", "file with that user's password")
	f.BoolVar(&l.etcdInsecure, "etcd-insecure", false, "allow an etcd that anybody may write to, as for a trial")
	f.StringSliceVar(&l.shared, "shared-arbiters", nil, "keep the ledger on shared arbiters: the IP address of each")
	f.StringVar(&l.authority, "shared-ca", "", "directory of their authority; without ca.key it must have ca.crt, and CLUSTER/NODE.crt and .key")
	f.BoolVar(&l.arbitersOnly, "arbiters-only", false, "set up shared arbiters, from --cluster and --arbiters")
}

// checkFlags refuses flags that would have no effect, or lack another.
func (l *ledger) checkFlags(c *cobra.Command) error {
	given := func(name string) bool {
		f := c.Flags().Lookup(name)
		return f != nil && f.Value.String() != f.DefValue
	}
	for _, pair := range [][2]string{
		{"etcd-ca", "etcd"}, {"etcd-cert", "etcd-ca"}, {"etcd-cert", "etcd-key"}, {"etcd-key", "etcd-cert"},
		{"etcd-user", "etcd"}, {"etcd-user", "etcd-password-file"}, {"etcd-password-file", "etcd-user"},
		{"etcd-insecure", "etcd"}, {"shared-arbiters", "shared-ca"}, {"shared-ca", "shared-arbiters"},
	} {
		if given(pair[0]) && !given(pair[1]) {
			return fmt.Errorf("--%s needs --%s", pair[0], pair[1])
		}
	}
	for _, flags := range [][]string{ // the first excludes the others
		{"etcd", "arbiters", "shared-arbiters"},
		{"shared-arbiters", "arbiters"},
		{"arbiters-only", "etcd", "shared-arbiters", "members", "group", "vip", "node-port", "accept", "vrid", "interface", "protection", "database", "async", "database-password-file", "machines", "watchdog", "watchdog-evidence"},
		append([]string{"arbiters-only"}, deviceFlags()...),
	} {
		if i := slices.IndexFunc(flags[1:], given); i >= 0 && given(flags[0]) {
			return fmt.Errorf("--%s and --%s exclude each other", flags[0], flags[i+1])
		}
	}
	if !given("etcd-ca") && slices.ContainsFunc(l.etcd, func(url string) bool { return strings.HasPrefix(url, "https:") }) {
		return errors.New("--etcd with https needs --etcd-ca")
	}
	return nil
}

func (l *ledger) elsewhere() bool { return len(l.etcd) > 0 || len(l.shared) > 0 }

func yamlList(texts []string) string {
	var items []string
	for _, text := range texts {
		items = append(items, yamlText(strings.TrimSpace(text)))
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// render writes the section ledger. The function file returns the path of a node's file.
func (l *ledger) render(b *bytes.Buffer, chosenTTL time.Duration, file func(string) string) {
	tls := "ca: " + file(ledgerCA)
	if len(l.shared) > 0 || l.etcdTLS.Cert != "" {
		tls += ", cert: " + file(ledgerCert) + ", key: " + file(ledgerKey)
	}
	if chosenTTL == 0 && !l.arbitersOnly && len(l.shared)+len(l.etcd) == 0 {
		return
	}
	b.WriteString("\nledger:\n")
	if chosenTTL != 0 && !l.arbitersOnly {
		fmt.Fprintf(b, "  ttl: %s  # failover begins this long after the last lease renewal\n", chosenTTL)
	}
	switch {
	case l.arbitersOnly:
		fmt.Fprintf(b, "  ttl: %s  # at most the shortest ttl of the clusters that they serve\n", cmp.Or(chosenTTL, 1500*time.Millisecond))
	case len(l.shared) > 0:
		fmt.Fprintf(b, "  failsafe: true\n  backend: remote\n  arbiters: %s\n  tls: {%s}\n", yamlList(l.shared), tls)
	case len(l.etcd) > 0:
		fmt.Fprintf(b, "  failsafe: true\n  backend: etcd\n  etcd:\n    endpoints: %s\n", yamlList(l.etcd))
		if l.etcdTLS.CA != "" {
			fmt.Fprintf(b, "    tls: {%s}\n", tls)
		}
		if l.etcdInsecure {
			b.WriteString("    insecure: true  # anybody who reaches etcd can move the VIPs and have members fenced\n")
		}
		if l.etcdUser != "" {
			fmt.Fprintf(b, "    username: %s\n    password_file: %s\n", yamlText(l.etcdUser), file(ledgerPassword))
		}
	}
}

// addFiles adds a node's credentials for the ledger to its files.
func (l *ledger) addFiles(files map[string][]byte, user sources, cluster, node string) (err error) {
	from := l.etcdTLS.For(node)
	if len(l.shared) > 0 {
		if from, err = l.admit(cluster, node); err != nil {
			return err
		}
	}
	for _, f := range []struct{ name, path string }{{ledgerCA, from.CA}, {ledgerCert, from.Cert}, {ledgerKey, from.Key}, {ledgerPassword, l.etcdPassword}} {
		if f.path == "" {
			continue
		}
		content, err := user.read(f.path)
		if err == nil {
			content, err = input.Decode(content)
		}
		if err != nil {
			return fmt.Errorf("credentials for the ledger: %w", err)
		}
		files[strings.ReplaceAll(f.name, "{node}", node)] = content
	}
	return nil
}

// admit issues a tenant's certificate. Beside the authority's key it never reuses one, because that
// may belong to another cluster of the same name.
func (l *ledger) admit(cluster, node string) (config.TLS, error) {
	if _, err := os.Stat(filepath.Join(l.authority, cert.AuthorityKey)); err != nil {
		own := filepath.Join(l.authority, cluster, node)
		return config.TLS{CA: filepath.Join(l.authority, cert.AuthorityCert), Cert: own + ".crt", Key: own + ".key"}, nil
	}
	if l.joins {
		f, err := issueOrRenew(l.authority, cluster, node)
		return config.TLS(f), err
	}
	f, err := cert.Admit(l.authority, cluster, node)
	if err == nil {
		l.issued = append(l.issued, f.Cert, f.Key)
	}
	return config.TLS(f), err
}

// removeIssued takes back the certificates of a failed init, so that it can be repeated.
func (l *ledger) removeIssued() (err error) {
	for _, path := range l.issued {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// needs says what the network and the ledger's servers must allow.
func (l *ledger) needs(vrrp bool) string {
	members, nodes := "The members must reach each other on TCP port 7420 (for failsafe)", "The nodes must reach each other on TCP port 7420"
	if vrrp {
		members, nodes = members+" and with VRRP (IP protocol 112)", nodes+", and the members with VRRP (IP protocol 112)"
	}
	switch {
	case l.arbitersOnly:
		return "TCP port 7420 of each arbiter must be open to the others, and to the clusters that they serve."
	case len(l.shared) > 0:
		return members + ",\nand the arbiters on their TCP port."
	case len(l.etcd) > 0 && l.etcdUser == "" && l.etcdTLS.Cert == "" && !l.etcdInsecure:
		return members + ",\nand etcd on its client port. etcd must be compacted: see docs/ledger.md.\n" +
			"WARNING: these files have no credentials for etcd, and solevip creates no ledger in an etcd that\n" +
			"anybody may write to. Run init again with --etcd-cert or --etcd-user, or for a trial --etcd-insecure."
	case len(l.etcd) > 0:
		return members + ",\nand etcd on its client port. etcd must be compacted: see docs/ledger.md."
	}
	return nodes + "."
}
