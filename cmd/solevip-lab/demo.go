package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/demo"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/sandbox"
)

// demoFlags are those of demo and demo-db.
type demoFlags struct {
	flags
	trace bool
}

func (f *demoFlags) register(c *cobra.Command) {
	f.flags.register(c)
	c.Flags().BoolVar(&f.trace, "trace", false, "print every event of each fault, with its time")
}

func (f *demoFlags) demoOptions(c *cobra.Command, program string) (demo.Options, error) {
	o, err := f.options(&place{name: "demo"}, program)
	o.Webhook = bmc.Available() != nil
	return demo.Options{Lab: o, Out: c.OutOrStdout(), Trace: f.trace}, err
}

type vipDemo struct {
	demoFlags
	only, network string
	faults        []string
}

func demoCommand() *cobra.Command {
	var d vipDemo
	c := &cobra.Command{
		Use: "demo", Short: "break a cluster in six ways, then do the same to keepalived", Args: cobra.NoArgs,
		Long: "Break a cluster in six ways, then do the same to keepalived if it is installed. It takes up to two\n" +
			"minutes, needs no root, and leaves nothing behind, also when it is interrupted.",
		Example: "  solevip-lab demo\n  solevip-lab demo --only solevip --faults kill --trace",
		RunE:    interruptible(d.run),
	}
	d.register(c)
	c.Flags().StringVar(&d.only, "only", "", "run only one half: solevip or keepalived")
	c.Flags().StringVar(&d.network, "network", "auto", "namespaces, simulated, or auto for the first that works")
	c.Flags().StringSliceVar(&d.faults, "faults", nil, "only these: "+strings.Join(demo.FaultNames(), ","))
	return c
}

func (d *vipDemo) run(c *cobra.Command) error {
	faults, err := demo.Faults(d.faults)
	switch {
	case err != nil:
		return err
	case !slices.Contains([]string{"", lab.Solevip, lab.Keepalived}, d.only):
		return fmt.Errorf("--only %s: there are solevip and keepalived", d.only)
	case !slices.Contains([]string{"auto", "namespaces", "simulated"}, d.network):
		return fmt.Errorf("--network %s: use auto, namespaces or simulated", d.network)
	case d.only == lab.Keepalived && d.network == "simulated":
		return errors.New("keepalived needs namespaces: leave out --network or --only")
	}
	o, err := d.demoOptions(c, cmp.Or(d.only, lab.Solevip))
	switch {
	case err != nil:
		return err
	case sandbox.Inside():
		return demo.VIP(c.Context(), o, faults, d.only)
	case d.network == "simulated":
		return d.simulate(c, o, faults, "--network simulated")
	}
	box, err := findSandbox(c.Context())
	switch {
	case err == nil:
		return rerunIn(box, c)
	case d.network == "namespaces" || d.only == lab.Keepalived || c.Context().Err() != nil:
		return fmt.Errorf("%w\n%s", err, namespacesHint)
	}
	return d.simulate(c, o, faults, err.Error())
}

func (d *vipDemo) simulate(c *cobra.Command, o demo.Options, faults []demo.Fault, reason string) (err error) {
	if o.Lab.Simnet, err = exec.LookPath(filepath.Join(filepath.Dir(o.Lab.Binary), "solevip-simnet")); err != nil {
		return fmt.Errorf("the simulated network needs solevip-simnet, which `make demo` builds: %w", err)
	}
	dir, err := os.MkdirTemp("/dev/shm", "solevip-demo") // in memory, as a lab's files in /run are
	if err != nil {
		if dir, err = os.MkdirTemp("", "solevip-demo"); err != nil {
			return err
		}
	}
	defer os.RemoveAll(dir)
	o.Lab.Dir = filepath.Join(dir, "lab")
	fmt.Fprintf(o.Out, "The network interface is SIMULATED; the daemons, Raft and the fence are real.\nReason: %s.\n\n", reason)
	return demo.VIP(c.Context(), o, faults, d.only)
}

func demoDBCommand() *cobra.Command {
	var f demoFlags
	c := &cobra.Command{
		Use: "demo-db", Short: "crash a MariaDB primary while a client writes, and count the rows", Args: cobra.NoArgs,
		RunE: interruptible(func(c *cobra.Command) error {
			o, err := f.demoOptions(c, lab.Solevip)
			if err != nil {
				return err
			}
			if sandbox.Inside() {
				return demo.Database(c.Context(), o)
			}
			box, err := findSandbox(c.Context())
			if err != nil {
				return fmt.Errorf("%w\n%s", err, namespacesHint)
			}
			if err := demo.MariaDBAvailable(); err != nil {
				return err
			}
			return rerunIn(box, c)
		}),
	}
	f.register(c)
	return c
}
