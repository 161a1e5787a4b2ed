package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/remote"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/text/printable"
)

// cluster is what the directory asks for, and what the nodes have.
type cluster struct {
	options
	dir     clusterdir.Dir
	offered []packageFile
	nodes   []*node // that the configuration lists
	leaving *node   // nil without --remove
}

func newCluster(dir clusterdir.Dir, o options) (*cluster, error) {
	c := &cluster{options: o, dir: dir}
	for _, n := range dir.Config.Cluster.Nodes {
		files, err := dir.Files(n.Name)
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, &node{name: n.Name, arbiter: n.Role == config.Arbiter, wanted: files})
	}
	if c.find(o.remove) != nil {
		return nil, cli.UsageError(hint.With(fmt.Errorf("%s still lists %s", dir.Source, o.remove),
			"take the node out of cluster.nodes, fencing and each group first"))
	}
	if o.remove != "" {
		c.leaving = &node{name: o.remove, wanted: map[string]clusterdir.File{clusterdir.ConfigName: {}}}
	}
	var err error
	c.offered, err = readPackages(o.packages)
	return c, err
}

func (c *cluster) find(name string) *node {
	if i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name }); i >= 0 {
		return c.nodes[i]
	}
	return nil
}

func (c *cluster) withLeaving() []*node {
	if c.leaving == nil {
		return c.nodes
	}
	return append(slices.Clone(c.nodes), c.leaving)
}

func (c *cluster) close() {
	for _, n := range c.withLeaving() {
		if n.shell != nil {
			n.shell.Close()
		}
	}
}

// survey logs in to one node after the other, because ssh may ask questions. Each login waits for an
// earlier apply to end there, so the nodes are read only when all are locked.
func (c *cluster) survey(ctx context.Context, askPassword func() (string, error)) error {
	for _, n := range c.withLeaving() {
		opened, err := remote.Open(ctx, remote.Login{
			Host: n.name, User: c.user, AskPassword: askPassword, Patience: time.Minute,
			Scratch: "/var/cache/solevip-apply", Lock: "/run/solevip-apply.lock", // /tmp and /run may forbid programs
		})
		switch n.unreachable = err; {
		case err == nil:
			n.shell = opened
		case !errors.Is(err, remote.ErrDisconnected):
			return err
		case !c.force && n != c.leaving:
			return hint.With(err, "make the command \"ssh "+n.name+"\" work, or name another login with --user; "+
				"to leave out a machine that is down, add --force")
		}
	}
	if len(filter(c.nodes, (*node).isConnected)) == 0 {
		return c.nodes[0].unreachable
	}
	return inParallel(filter(c.withLeaving(), (*node).isConnected), func(n *node) error {
		if err := n.survey(ctx); err != nil || n == c.leaving {
			return err
		}
		return n.unpack(ctx, c.offered)
	})
}

// refresh reads the status of each listed node again.
func (c *cluster) refresh(ctx context.Context) error {
	return inParallel(filter(c.nodes, (*node).isConnected), func(n *node) error { return n.readStatus(ctx) })
}

// statuses are those of the listed nodes whose daemons respond.
func (c *cluster) statuses() (all []api.Status) {
	for _, n := range filter(c.nodes, (*node).isRunning) {
		all = append(all, *n.status)
	}
	return all
}

// withQuorum returns a listed node that has a quorum and is not excluded, or nil.
func (c *cluster) withQuorum(excluded ...*node) *node {
	for _, n := range c.nodes {
		if n.isRunning() && n.status.Quorum && !slices.Contains(excluded, n) {
			return n
		}
	}
	return nil
}

// lacksVote asks all nodes, because one that was never added doesn't know the voters.
func (c *cluster) lacksVote(n *node) bool {
	return slices.ContainsFunc(c.statuses(), func(s api.Status) bool {
		m, _ := findMachine(s, n.name)
		return s.Quorum && m.Voter != nil && !*m.Voter
	})
}

func filter(nodes []*node, keep func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !keep(n) })
}

func listNames(nodes []*node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.name)
	}
	return printable.List(names)
}

// inParallel returns the first node's error.
func inParallel(nodes []*node, do func(*node) error) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = do(n) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func findMachine(s api.Status, name string) (api.Machine, bool) {
	if i := slices.IndexFunc(s.Nodes, func(m api.Machine) bool { return m.Name == name }); i >= 0 {
		return s.Nodes[i], true
	}
	return api.Machine{RenewalAgeMS: -1}, false
}

func isResponding(m api.Machine) bool { return m.RenewalAgeMS >= 0 && !m.Silent && !m.Fenced }
