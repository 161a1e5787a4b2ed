package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/server"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

const prepareArbiterUsage = `prepare-arbiter is the step that solevip-arbiter.service runs as root before each start.

It lets the user solevip-arbiter read the files in /etc/solevip that this arbiter uses, and gives it
the state directory and the run directory. On a member, or if the configuration has a mistake, it
only lets the user read the configuration file. The daemon then says why it can't start.`

func newPrepareArbiter() *cobra.Command {
	c := &cobra.Command{Use: "prepare-arbiter", Short: "give an arbiter's user its files", Long: prepareArbiterUsage, Args: cli.Exactly(), Hidden: true}
	var f app.Paths
	addRunFlags(c, &f)
	c.RunE = func(*cobra.Command, []string) error {
		user, err := perm.LookupArbiter()
		if err != nil {
			return hint.With(err, "create it with systemd-sysusers solevip.conf")
		}
		role, err := user.ShareFiles(perm.ConfigDir, f.Config, f.Node)
		if err != nil || role != config.Arbiter {
			return err
		}
		return errors.Join(giveDirectory(user, f.StateDir), giveDirectory(user, f.RunDir))
	}
	return c
}

// giveDirectory makes a directory the arbiter's, unless a daemon is using it.
func giveDirectory(user perm.Arbiter, dir string) error {
	unlock, err := daemon.Lock(dir) // which also creates it
	if errors.Is(err, daemon.ErrInUse) {
		return hint.With(err, "stop the members' unit first: systemctl disable --now solevip")
	} else if err != nil {
		return err
	}
	return errors.Join(user.Give(dir), unlock())
}

// shareWithArbiter lets a daemon of solevip-arbiter.service read the files that root has copied
// since its start. It does nothing for any other daemon.
func (f *client) shareWithArbiter(ctx context.Context) error {
	user, sandboxed := perm.ArbiterOwning(f.runDir)
	if !sandboxed || os.Geteuid() != 0 {
		return nil
	}
	s, err := f.api().Status(ctx)
	// Root doesn't read just any file that an unprivileged process names.
	if err != nil || !perm.Below(filepath.Clean(s.Configuration.File), perm.ConfigDir) {
		return nil // the reload reports a daemon that doesn't answer
	}
	role, err := user.ShareFiles(perm.ConfigDir, s.Configuration.File, s.Node)
	if role == config.Member { // the daemon would complain only of the secrets that it can't read
		return server.RefuseMember(s.Node, s.Configuration.File)
	}
	return err
}
