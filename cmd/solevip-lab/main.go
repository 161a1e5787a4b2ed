// Command solevip-lab runs a cluster in network namespaces on one machine: to see solevip work,
// to break things, and to compare. It is a front to the packages test/kit/lab and test/kit/nspawn.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/internal/flaghelp"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/sandbox"
)

const about = `A cluster in network namespaces on this machine: members db1 and db2, the arbiter arb, a client,
and a simulated BMC for each member that really cuts its power. It needs root and ipmi_sim (Debian
package openipmi), but the demos need neither; nothing outside the namespaces is touched.

  solevip-lab up                   start it: db1 and db2 share 10.77.0.50
  solevip-lab up --members 3       the member db3 in place of the arbiter
  solevip-lab up --machines        the same in virtual machines (needs test/setup-machines.sh)
  solevip-lab up --systemd         Debian with systemd and the .deb (needs test/setup-systemd.sh)
  solevip-lab status               show the VIP's holder, and each daemon's status
  solevip-lab power-off db1        pull a machine's plug
  solevip-lab logs                 show all faults and logs on one timeline
  solevip-lab down                 remove everything

  solevip-lab demo                 all of it in two minutes, with keepalived beside it
  solevip-lab demo-db              a MariaDB failover while a client writes`

const errorPrefix = "solevip-lab: error: "

// exitCode is an error that has been told already.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

func main() {
	err := run()
	var code exitCode
	switch {
	case errors.As(err, &code):
		os.Exit(int(code))
	case err != nil:
		fmt.Fprintln(os.Stderr, errorPrefix+err.Error())
		os.Exit(1)
	}
}

func run() error {
	if sandbox.IsInit() {
		code, err := sandbox.Init()
		if err != nil {
			return err
		}
		return exitCode(code)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return command().ExecuteContext(ctx)
}

// place says which lab is meant; there may be several.
type place struct{ name, dir string }

func (p place) open() (*lab.Lab, error) { return lab.Open(p.directory()) }

// withLab makes a command's action from one that needs the running lab.
func (p *place) withLab(do func(*cobra.Command, *lab.Lab, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		l, err := p.open()
		if err != nil {
			return err
		}
		return do(c, l, args)
	}
}

func (p place) directory() string {
	if p.dir != "" {
		return p.dir
	}
	return filepath.Join(lab.DefaultRoot, p.name)
}

func command() *cobra.Command {
	var p place
	root := &cobra.Command{
		Use: "solevip-lab", Short: "a cluster in network namespaces, to try and to break", Long: about,
		SilenceErrors: true, SilenceUsage: true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	flaghelp.ShortenBools(root)
	root.PersistentFlags().StringVar(&p.name, "name", "lab", "which lab, when there are several")
	root.PersistentFlags().StringVar(&p.dir, "dir", "", "the lab's files (default "+lab.DefaultRoot+"/NAME; with systemd below /var/tmp)")
	root.AddCommand(upCommand(&p), downCommand(&p), statusCommand(&p), logsCommand(&p), switchoverCommand(&p))
	root.AddCommand(machineCommands(&p)...)
	root.AddCommand(cutCommand(&p), healCommand(&p), bmcCommand(&p), execCommand(&p))
	for _, c := range root.Commands() {
		routeToSystemd(&p, c)
	}
	root.AddCommand(demoCommand(), demoDBCommand(), tryNamespacesCommand(), loadCommand(), chassisCommand(&p), pduCommand(&p))
	return root
}
