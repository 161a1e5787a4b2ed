package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"text/template"
	"time"

	"github.com/solevip/solevip/api"
)

// clusters are the nodes of the cluster with the VIP, and the machines outside it that keep its
// ledger, if any do.
func (o Options) clusters() (nodes, arbiters []Node) {
	if !o.Remote && !o.OwnEtcd {
		return o.Machines(), nil
	}
	for _, n := range o.Machines() {
		if n.Member {
			nodes = append(nodes, n)
		} else {
			arbiters = append(arbiters, n)
		}
	}
	return nodes, arbiters
}

// arbitersFile is a cluster that has only arbiters and no group.
var arbitersFile = template.Must(template.New("arbiters.yaml").Parse(`cluster:
  name: {{.Cluster}}
  tls: {{.TLS}}
  nodes:
{{- range .Nodes}}
    {{.Name}}: {address: {{.Addr}}, role: arbiter}
{{- end}}
metrics: {listen: "127.0.0.1:9420"}
ledger:
  ttl: {{.TTL}}
`))

// certify makes the certificates of the nodes with the VIP, and says where they are. Where their ledger is
// remote, the authority is the arbiters'.
func (l *Lab) certify(nodes, arbiters []Node) (dir string, err error) {
	dir = l.path("pki")
	if !l.Remote {
		return dir, issue(dir, clusterName, nodes)
	}
	if err = issue(dir, hostName, arbiters); err == nil {
		err = l.configureArbiters(arbiters)
	}
	if err == nil {
		err = l.admit(nodes)
	}
	return filepath.Join(dir, clusterName), err
}

func (l *Lab) configureArbiters(arbiters []Node) error {
	f, err := os.Create(l.path("arbiters.yaml"))
	if err != nil {
		return err
	}
	defer f.Close()
	ttl := l.TTL
	if l.DefaultTTL { // the arbiters' must be no longer than their tenants'
		ttl = 3 * time.Second
	}
	return arbitersFile.Execute(f, map[string]any{
		"Cluster": hostName, "TLS": l.tls(l.path("pki")), "Nodes": arbiters, "TTL": ttl,
	})
}

// admit has the arbiters' authority make the certificates of the other cluster's nodes, by the command
// that their operator would give.
func (l *Lab) admit(nodes []Node) error {
	for _, n := range nodes {
		cmd := exec.Command(l.Binary, "cert", "issue", n.Name, "--dir", l.path("pki"), "--cluster", clusterName)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("admit %s at the arbiters: %w: %s", n.Name, err, out)
		}
	}
	return nil
}

// fileOf is the configuration of a machine's cluster.
func (l *Lab) fileOf(n Node) string {
	if l.Remote && !n.Member {
		return l.path("arbiters.yaml")
	}
	return l.ConfigFile()
}

// serving reports whether an arbiter knows its peers, and hears the beats of every node that it keeps a
// ledger for.
func (l *Lab) serving(s api.Status) bool {
	nodes, arbiters := l.clusters()
	i := slices.IndexFunc(s.Served, func(c api.Served) bool { return c.Cluster == clusterName })
	return i >= 0 && len(s.Nodes) == len(arbiters) && len(s.Served[i].Nodes) == len(nodes) &&
		!slices.ContainsFunc(s.Served[i].Nodes, func(n api.ServedNode) bool {
			return n.Fenced || n.RenewalAgeMS < 0 || n.RenewalAgeMS > l.TTL.Milliseconds()
		})
}
