package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/lab"
)

// guestFlags choose virtual machines instead of network namespaces.
type guestFlags struct {
	machines, watchdog bool
	kernel             string
}

func (f *guestFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.machines, "machines", false, "use virtual machines with Debian's kernel; the default ttl is then 10s")
	c.Flags().StringVar(&f.kernel, "kernel", string(guest.Debian12), "with --machines: the Debian release whose kernel they boot")
	c.Flags().BoolVar(&f.watchdog, "watchdog", false, "with --machines: arm the holder's hardware watchdog")
}

func (f *guestFlags) apply(c *cobra.Command, o *lab.Options) error {
	if !f.machines {
		if f.watchdog || c.Flags().Changed("kernel") {
			return errors.New("--kernel and --watchdog need --machines")
		}
		return nil
	}
	o.Kernel, o.Watchdog = guest.Kernel(f.kernel), f.watchdog
	if !c.Flags().Changed("ttl") {
		o.TTL = 10 * time.Second
	}
	return nil
}

// stretched lengthens a waiting time for virtual machines, whose processors are emulated.
func stretched(l *lab.Lab, d time.Duration) time.Duration {
	if l.Virtual() {
		return 6 * d
	}
	return d
}

func execCommand(p *place) *cobra.Command {
	return &cobra.Command{
		Use: "exec NODE -- COMMAND...", Short: "run a command on a machine", Args: cobra.MinimumNArgs(2),
		Example: "  solevip-lab exec db1 -- ip address",
		RunE: p.withLab(func(c *cobra.Command, l *lab.Lab, args []string) error {
			out, err := l.RunOn(c.Context(), args[0], args[1:]...)
			fmt.Fprint(c.OutOrStdout(), out)
			return err
		}),
	}
}
