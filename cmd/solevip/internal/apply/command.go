// Package apply implements "solevip apply", which makes a cluster match the directory that init wrote.
//
// It surveys the nodes, makes a plan from what it finds, and takes one step at a time. It stores no
// progress, so after an interruption the next survey finds what is left to do.
package apply

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

const usage = `apply makes a cluster match the directory that init wrote. Run it on your own machine. It logs in to
each node by its name, with ssh and your ssh configuration, as root or with sudo.

  solevip apply orders --package solevip_*.deb   # install or upgrade; start
  solevip apply orders --dry-run                 # show what differs
  solevip apply orders                           # after editing solevip.yaml
  solevip apply orders --remove db3              # after taking db3 out of it

It checks the files on every node first. Then it reloads one node at a time, the holder last, and
waits until the cluster is as healthy as before. If a node gets worse, all nodes get their previous
files back. You can interrupt apply at any time, and run it again.

It never touches a database's data, never copies ca.key, and deletes no file of a node. It stops at a
file that was edited on a node.`

type options struct {
	packages       []string
	user, remove   string
	dryRun, yes    bool
	force          bool
	moveEditsAside bool
}

// NewCommand returns the command apply.
func NewCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "apply DIR", Short: "install, change or upgrade a cluster from the directory that init wrote", Long: usage,
		Args:              checkArguments,
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
	}
	var o options
	f := c.Flags()
	f.StringArrayVar(&o.packages, "package", nil, "install this .deb or .rpm `FILE`; repeat it for other systems")
	f.StringVarP(&o.user, "user", "l", "", "log in as this `USER` (default: as ssh is configured)")
	f.StringVar(&o.remove, "remove", "", "stop this `NODE` and its database server for good")
	f.BoolVar(&o.dryRun, "dry-run", false, "check and show the changes, but make none")
	f.BoolVarP(&o.yes, "yes", "y", false, "don't ask before changing a running cluster")
	f.BoolVar(&o.force, "force", false, "go on in an unhealthy cluster, and start stopped daemons; VIPs may go down")
	f.BoolVar(&o.moveEditsAside, "move-edits-aside", false, "keep a file that was edited on a node under another name")
	c.RunE = func(c *cobra.Command, args []string) error { return apply(c, args[0], o) }
	return c
}

func checkArguments(c *cobra.Command, args []string) error {
	if len(args) > 1 && slices.ContainsFunc(args, isPackage) { // a pattern has matched several files
		return cli.UsageError(hint.With(errors.New("--package takes one file, but got several"),
			"name the package of the version that you want, or delete the others"))
	}
	return cli.Exactly("DIR")(c, args)
}

func apply(c *cobra.Command, path string, o options) error {
	dir, err := clusterdir.Read(path)
	if err != nil {
		return err
	}
	cl, err := newCluster(dir, o)
	if err != nil {
		return err
	}
	defer cl.close()
	ctx, out := c.Context(), c.OutOrStdout()
	askPassword := sync.OnceValues(func() (string, error) {
		password, err := cli.AskSecret(c, cli.IsTerminal(c.InOrStdin()), "Password for sudo:")
		return string(password), err
	})
	if err := cl.survey(ctx, askPassword); err != nil {
		return err
	}
	p, err := makePlan(cl)
	if err == nil {
		err = p.check(ctx)
	}
	if err != nil {
		return err
	}
	p.print(out, c.ErrOrStderr())
	if o.dryRun {
		return nil
	}
	attended := cli.IsTerminal(c.InOrStdin()) && cli.IsTerminal(c.ErrOrStderr())
	if ok, err := cli.Confirm(c, o.yes || !p.disturbs() || !attended); !ok {
		return cmp.Or(err, errors.New("nothing was changed"))
	}
	if created, err := dir.Link(); err != nil {
		fmt.Fprintf(c.ErrOrStderr(),
			"warning: the nodes' directories keep their copies of the configuration: %v\n", err)
	} else if created {
		fmt.Fprintf(out, "From now on, edit %s/%s. The nodes' directories link to that file.\n",
			path, clusterdir.ConfigName)
	}
	err = (&rollout{plan: p, out: out}).run(ctx)
	if ctx.Err() != nil {
		return hint.With(errors.New("interrupted; a node whose change was not confirmed puts its previous files back"),
			"run the same command again to go on")
	}
	return err
}
