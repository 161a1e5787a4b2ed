package mysqlbase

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

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
)

// Replace does the work of [database.Server.Replace]. Receive creates a directory with the new data.
// The old data are kept, unless needless then reports that they have no commit which would be lost.
func (h *Host) Replace(ctx context.Context, server database.Server, swap local.Exchange, needless func(context.Context) bool, receive func(dir string) error) error {
	if h.Find() != (local.Process{}) && database.AwaitAnswer(ctx, server).Writable {
		return errors.New("this server takes writes; its data aren't replaced")
	}
	if err := h.FitsCopy(ctx); err != nil {
		return err
	}
	if err := swap.Begin(); err != nil {
		return err
	}
	if err := receive(swap.Fresh()); err != nil {
		return errors.Join(err, swap.Discard())
	}
	if err := swap.Adopt(); err != nil {
		return errors.Join(err, swap.Discard())
	}
	ctx, finished := local.Finishing(ctx)
	defer finished()
	keep := !needless(ctx)
	if h.Find() != (local.Process{}) {
		if err := h.Stop(ctx); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	if err := h.Unit().ForgetStop(); err != nil { // the order for a copy starts a stopped server
		return errors.Join(err, swap.Discard())
	}
	var logs string
	if keep {
		var err error
		if logs, err = keepOld(swap); err != nil {
			return errors.Join(fmt.Errorf("keep the old data: %w", err), swap.Discard())
		}
	}
	if err := swap.Do(); err != nil {
		return errors.Join(err, swap.Undo(), os.RemoveAll(logs))
	}
	if err := server.Start(ctx, database.Replica); err != nil {
		// The time may be up, and the old data must come back all the same.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		back := errors.Join(h.Kill(ctx), swap.Undo())
		if back == nil {
			back = server.Start(ctx, database.Writer)
		}
		return errors.Join(fmt.Errorf("the server doesn't work with the copy, so it has its old data again: %w", err), back)
	}
	return nil
}

// keepOld has an exchange keep the old data, and returns the folder with their logs, if any.
func keepOld(swap local.Exchange) (string, error) {
	logs, err := logfile.Index(swap.Index, swap.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := swap.KeepOld(); err != nil {
		return "", err
	}
	return swap.KeepLogs(logs)
}

// IsEmpty reports whether the server says that it has no database of users. Positions would prove
// less: no position shows a write that bypassed the binary log.
func (h *Host) IsEmpty(ctx context.Context) bool {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	contents, err := h.Contents(ctx)
	return err == nil && len(contents) == 0
}

// KeepTail stops replication with a statement, and saves the binary log from one transaction on. It
// reports whether the disk has all of that.
func (h *Host) KeepTail(ctx context.Context, stop string, isFirst func(logfile.Transaction) bool) bool {
	err := h.keepTail(ctx, stop, isFirst)
	if err != nil {
		h.o.Log.Warn("the unacknowledged transactions were not saved, so all old data are kept", "err", err)
	}
	return err == nil
}

func (h *Host) keepTail(ctx context.Context, stop string, isFirst func(logfile.Transaction) bool) error {
	ctx, cancel := Soon(ctx, time.Minute)
	defer cancel()
	c, err := h.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	row, err := c.Row(ctx, "SELECT @@log_bin_index AS path")
	if err := cmp.Or(err, c.Exec(ctx, stop)); err != nil {
		return err
	}
	paths, err := logfile.Index(row["path"], h.o.Data)
	if err != nil {
		return err
	}
	return logfile.KeepFrom(h.o.Data, paths, isFirst)
}

// Room fails unless the disk of a directory has room for a copy of so many bytes.
func Room(dir string, bytes uint64) error {
	need := bytes + bytes/10
	if room, _, err := local.Free(dir); err == nil && room < need {
		return fmt.Errorf("the disk of %s has %d MB left, and the copy needs %d MB", dir, room>>20, need>>20)
	}
	return nil
}

// SizeOf is how much a copy of a data directory takes, without what isn't copied.
func SizeOf(dir string) uint64 {
	var sum uint64
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && path != dir && (strings.HasPrefix(e.Name(), ".") || strings.HasPrefix(e.Name(), "#sql-")) {
			return fs.SkipDir
		}
		if err != nil || e.IsDir() {
			return nil
		}
		name := e.Name()
		if info, err := e.Info(); err == nil && !strings.Contains(name, "bin.0") && !strings.HasPrefix(name, "binlog.") && !strings.HasPrefix(name, "ibtmp") {
			sum += uint64(info.Size())
		}
		return nil
	})
	return sum
}
