package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/nspawn"
)

// systemdFlags choose Debian machines with systemd instead of network namespaces.
type systemdFlags struct {
	systemd       bool
	database, deb string
}

func (f *systemdFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.systemd, "systemd", false, "use Debian machines with systemd and the .deb, set up as in the README")
	c.Flags().StringVar(&f.database, "database", "", "with --systemd: Debian's server on the members, mariadb, mysql or postgresql")
	c.Flags().StringVar(&f.deb, "deb", "", "with --systemd: the package (default: that of make packages, in dist)")
}

func (f *systemdFlags) check(c *cobra.Command) error {
	if !f.systemd {
		if f.database != "" || f.deb != "" {
			return errors.New("--database and --deb need --systemd")
		}
		return nil
	}
	for _, name := range []string{"bin", "ttl", "protection", "advert", "pdu", "program", "remote", "machines", "kernel", "watchdog"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s doesn't work with --systemd: solevip init writes that lab's configuration", name)
		}
	}
	return nil
}

// readPackage looks for dist in the working directory, and beside the directory of this program.
func (f *systemdFlags) readPackage() ([]byte, error) {
	if f.deb != "" {
		return os.ReadFile(f.deb)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for _, dir := range []string{"dist", filepath.Join(filepath.Dir(self), "..", "dist")} {
		if found, _ := filepath.Glob(filepath.Join(dir, "solevip_*.deb")); len(found) == 1 {
			return os.ReadFile(found[0])
		}
	}
	return nil, errors.New("no package in dist: run `make packages`, or name one with --deb")
}

// startCluster does the README's first two steps on the client.
const startCluster = `dpkg-deb -x /mnt/solevip.deb unpacked
yes ` + nspawn.BMCPassword + ` | unpacked/usr/sbin/solevip init --cluster orders \
	--members db1=10.0.0.5,db2=10.0.0.6 --arbiters arb=10.0.0.7 --group orders --vip ` + systemdVIP + `/24 --interface eth0 \
	--ipmi db1=10.1.0.5,db2=10.1.0.6 --ipmi-user ` + nspawn.BMCUser + `
unpacked/usr/sbin/solevip apply orders --user root --package /mnt/solevip.deb`

// withThreeMembers changes those commands for db3 in place of the arbiter.
var withThreeMembers = strings.NewReplacer(" --arbiters arb=", ",db3=", "db2=10.1.0.6", "db2=10.1.0.6,db3=10.1.0.7")

const systemdVIP = "10.0.0.100"

func (f *systemdFlags) up(c *cobra.Command, p *place, three bool) error {
	if err := lab.CheckName(p.name); err != nil {
		return err
	}
	database := cmp.Or(nspawn.Database(f.database), nspawn.None)
	if err := nspawn.Available(database); err != nil {
		return err
	}
	deb, err := f.readPackage()
	if err != nil {
		return err
	}
	if _, err := p.open(); err == nil {
		return errors.New("there is a lab of that name: remove it with `solevip-lab down`, or choose another with --name")
	}
	boot, start, third := nspawn.Up, startCluster, "arb"
	if three {
		boot, start, third = nspawn.UpWithThreeMembers, withThreeMembers.Replace(startCluster), "db3"
	}
	fmt.Fprintf(c.ErrOrStderr(), "booting db1, db2, %s and client\n", third)
	l, err := boot(c.Context(), p.systemdDirectory(), database)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: a lab needs a new directory", err)
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(l.Shared(), "solevip.deb"), deb, 0o644); err != nil {
		return errors.Join(err, l.Down())
	}
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Minute)
	defer cancel()
	fmt.Fprintln(c.ErrOrStderr(), "installing and starting solevip")
	_, err = l.Run(ctx, nspawn.Client, start)
	switch {
	case c.Context().Err() != nil:
		return errors.Join(context.Cause(c.Context()), l.Down())
	case err != nil:
		return fmt.Errorf("the machines run, but the cluster doesn't; see `solevip-lab logs`, then `solevip-lab down`: %w", err)
	}
	out := c.OutOrStdout()
	fmt.Fprintf(out, "db1, db2 and %s run solevip; group orders has %s\n\n", third, systemdVIP)
	fmt.Fprintf(out, "  log in:      solevip-lab exec db1 -- bash\n")
	fmt.Fprintf(out, "  share files: %s is /mnt on every machine\n", l.Shared())
	if database != nspawn.None {
		fmt.Fprintf(out, "  next:        the members run %s as Debian installs it; follow docs/databases.md\n", database)
	}
	fmt.Fprintf(out, "  break it:    solevip-lab power-off db1\n")
	return nil
}
