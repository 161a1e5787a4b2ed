package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

const ledgerForgetUsage = `forget makes this node belong to no ledger. At its next start it joins the configured one.

Use it to begin with an empty ledger: stop the daemons of ALL nodes, run it on each, and start them.
A node that stays in the previous ledger can hold the same VIP at the same time. Epochs begin at 1
again, and the recorded primaries and fence device identities are lost. To keep all that,
move the ledger instead: see solevip ledger --help.

  solevip ledger forget
  solevip ledger forget --yes-i-mean orders  # in scripts`

func newLedgerForget() *cobra.Command {
	c := &cobra.Command{Use: "forget", Short: "leave the ledger, to begin with an empty one", Long: ledgerForgetUsage, Args: cli.Exactly()}
	f, sure := nodeFlags(c), addClusterWord(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		node, conf, err := loadFor(f)
		if err != nil {
			return err
		}
		if note, err := lineage.Read(f.StateDir); err == nil && note.Backend == "" && !lineage.HasTraces(f.StateDir) {
			_, err := fmt.Fprintf(c.OutOrStdout(), "%s belongs to no ledger; nothing has changed\n", f.StateDir)
			return err
		}
		unlock, err := daemon.Lock(f.StateDir)
		if err != nil {
			return hint.With(err, "stop the daemons of all nodes first")
		}
		defer unlock() // the lock ends with the process anyway
		// A daemon that listens keeps an embedded ledger. With such a file this node would join that one.
		if conf.Ledger.Backend != lineage.Raft {
			if _, err := othersSilent(c.Context(), conf, node, func(string) bool { return true }); err != nil {
				return hint.With(err, "stop the daemons of all nodes first")
			}
		}
		question := fmt.Sprintf("%s will forget its ledger. The daemons of all nodes must be stopped, or a VIP may be up on two nodes.", node)
		if err := confirmCluster(c, question, conf.Cluster.Name, *sure, "nothing was forgotten"); err != nil {
			return err
		}
		former, err := lineage.Forget(f.StateDir)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "%s belongs to no ledger now; for an empty one, do the same on every other node before you start a daemon\n", node)
		if former != "" {
			fmt.Fprintf(c.OutOrStdout(), "the previous ledger was saved in %s\n", former)
		}
		return nil
	}
	return c
}

// othersSilent refuses while another node's daemon listens at the cluster's port, or may do so: a machine
// that doesn't answer must be excused. It names the machines that refuse the connection.
func othersSilent(ctx context.Context, conf config.Config, self string, excused func(node string) bool) (running []string, err error) {
	for _, n := range conf.Cluster.Nodes {
		if n.Name == self {
			continue
		}
		d := net.Dialer{Timeout: 2 * time.Second}
		c, err := d.DialContext(ctx, "tcp", netip.AddrPortFrom(n.Address, conf.Cluster.Port).String())
		switch {
		case err == nil:
			c.Close() // it was the answer that counted
			return nil, hint.With(fmt.Errorf("the daemon of %s is still running", n.Name),
				"stop the daemons of all nodes first; a ledger that has a quorum needs no import, and is moved with solevip ledger export --seal")
		case errors.Is(err, syscall.ECONNREFUSED): // whatever --off says
			running = append(running, n.Name)
		case !excused(n.Name):
			return nil, hint.With(fmt.Errorf("%s is unreachable, and may still be running: %w", n.Name, err), "make sure that the node is powered off, then add --off "+n.Name)
		}
	}
	return running, nil
}
