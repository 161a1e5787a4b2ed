// Package backup runs the operator's rebuild_command, and owns its contract: the user, the environment
// and the directory to fill. It knows no kind of server, and doesn't judge what the command left.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
)

// Fill has the command put a backup where the new data of an exchange wait. Those then belong to the
// owner of the old ones. The caller discards them after an error.
func Fill(ctx context.Context, b database.Backup, swap local.Exchange, layout local.Layout) error {
	command, err := commandOf(b, swap)
	if err != nil {
		return err
	}
	if err := swap.Prepare(layout); err != nil {
		return err
	}
	gauge.Count(ctx, "restoring the backup with rebuild_command", layout.Bytes)
	stop := gauge.Watch(ctx, func() uint64 {
		bytes := swap.Received()
		gauge.Reach(ctx, bytes)
		return bytes
	})
	err = tool.Run(ctx, command, nil)
	stop()
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("rebuild_command was interrupted: %w", context.Cause(ctx))
	case err != nil:
		return fmt.Errorf("rebuild_command failed: %w", err)
	case swap.Received() == 0:
		return errors.New("rebuild_command left an empty directory: it must put the backup into $SOLEVIP_TARGET")
	}
	gauge.Wait(ctx, "checking the backup")
	if isOwner(b.Command.User, swap) { // root then gives nothing away
		return swap.Sync()
	}
	return swap.Claim()
}

// isOwner reports whether the user of a command, as NAME or NAME:GROUP, is the owner of the data.
func isOwner(name string, swap local.Exchange) bool {
	name, _, _ = strings.Cut(name, ":")
	owner, _, _ := confine.To(swap.Data).IDs()
	u, err := user.Lookup(name)
	return name == "" || err == nil && u.Uid == strconv.Itoa(owner)
}

func commandOf(b database.Backup, swap local.Exchange) (proc.Command, error) {
	name := b.Command.User
	if name == "" {
		id, _, err := confine.To(swap.Data).IDs()
		if err != nil {
			return proc.Command{}, err
		}
		owner, err := user.LookupId(strconv.Itoa(id))
		if err != nil {
			return proc.Command{}, fmt.Errorf("owner of %s: %w", swap.Data, err)
		}
		name = owner.Username
	}
	as, err := proc.LookUpUser(name)
	if err := cmp.Or(err, proc.CheckAs(b.Command.Path, as)); err != nil {
		return proc.Command{}, fmt.Errorf("rebuild_command: %w", err)
	}
	env := append(proc.Env(b.Env...), "SOLEVIP_TARGET="+swap.Fresh())
	if swap.Spaces != "" {
		env = append(env, "SOLEVIP_TABLESPACES="+swap.SpaceList())
	}
	name, _, _ = strings.Cut(name, ":")
	if u, err := user.Lookup(name); err == nil { // backup tools keep their keys in the home directory
		env = append(env, "HOME="+u.HomeDir, "USER="+name, "LOGNAME="+name)
	}
	return proc.Command{Path: b.Command.Path, Args: b.Command.Args, Env: env, User: as}, nil
}

// Remove deletes the files that match some patterns, such as the settings of the backup's source.
func Remove(root *os.Root, patterns ...string) (err error) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(root.FS(), pattern)
		for _, name := range names {
			err = errors.Join(err, root.RemoveAll(name))
		}
	}
	return err
}

// Need fails unless a backup has a file that every data directory of a kind has.
func Need(root *os.Root, name, kind string) error {
	if _, err := root.Stat(name); err != nil {
		return fmt.Errorf("rebuild_command left no data directory of %s in $SOLEVIP_TARGET: %s is missing", kind, name)
	}
	return nil
}
