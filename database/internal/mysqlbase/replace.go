package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
)

// Rebuilder replaces a server's data with a copy or a backup. On the primary it keeps and describes
// what a backup must match.
type Rebuilder struct {
	host     *Host
	onTrial  atomic.Bool // see [local.Exchange.OnTrial]
	unmarked atomic.Bool // a gap is not recorded yet
}

// Replace does the work of [database.Driver.Replace]. Receive prepares and fills the folder for the new
// data. The old data are kept, unless they have no database of users.
func (rb *Rebuilder) Replace(ctx context.Context, server database.Lifecycle, swap local.Exchange, receive func() error) error {
	return rb.replace(ctx, server, swap, receive, nil)
}

// replace has the new data on trial if there is one. It takes the place of the start.
func (rb *Rebuilder) replace(ctx context.Context, server database.Lifecycle, swap local.Exchange, receive, trial func() error) error {
	if rb.host.Find() != (local.Process{}) && database.AwaitAnswer(ctx, server).Writable {
		return errors.New("the database server is writable; refusing to replace its data")
	}
	if err := rb.FitsCopy(ctx); err != nil {
		return err
	}
	if err := swap.Begin(); err != nil {
		return err
	}
	set := rb.Settings(ctx)
	if set["log_error"] != "" {
		swap.Logs = append(swap.Logs, swap.Relative(set["log_error"]))
	}
	if err := receive(); err != nil {
		return errors.Join(err, swap.Discard())
	}
	failpoint.Reach("mysqlbase.rebuild.received")
	gauge.Wait(ctx, "syncing the base backup to disk")
	if err := cmp.Or(KeepKeys(swap, set), swap.AdoptOwned()); err != nil {
		return errors.Join(err, swap.Discard())
	}
	ctx, finished := local.Finishing(ctx)
	defer finished()
	gauge.Wait(ctx, "stopping the server and replacing its data directory")
	keep := !rb.isEmpty(ctx)
	if swap.Automatic != "" { // only a requested rebuild overrides an operator's stop
		if err := rb.host.Unit().MayStart(); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	if rb.host.Find() != (local.Process{}) {
		if err := runner.AnnounceStop(ctx); err != nil {
			return errors.Join(err, swap.Discard())
		}
		if err := rb.host.Stop(ctx); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	failpoint.Reach("mysqlbase.rebuild.stopped")
	if err := rb.host.Unit().ForgetStop(); err != nil { // the order for a copy starts a stopped server
		return errors.Join(err, swap.Discard())
	}
	var logs keptLogs
	if keep || trial != nil {
		var err error
		if logs, err = keepOld(swap); err != nil {
			return errors.Join(fmt.Errorf("keep the old data: %w", err), swap.Discard())
		}
	}
	failpoint.Reach("mysqlbase.rebuild.logs-kept")
	if err := swap.Do(); err != nil {
		return errors.Join(err, swap.Undo(), logs.restore(swap))
	}
	failpoint.Reach("mysqlbase.rebuild.exchanged")
	gauge.Work(ctx, "starting the server from the base backup")
	defer gauge.Watch(ctx, func() uint64 { return gauge.DiskWork(rb.host.Find().ID) })()
	if trial == nil {
		if err := explainStart(rb.host.o, set["log_error"], func() error { return server.Start(ctx, database.Replica) }); err != nil {
			return errors.Join(fmt.Errorf("the server failed to start from the base backup, so its old data were restored: %w", Unopened{err}), rb.takeBack(ctx, server, swap, logs))
		}
		return nil
	}
	if err := trial(); err != nil {
		return errors.Join(err, rb.takeBack(ctx, server, swap, logs))
	}
	if !keep {
		return swap.KeepNothing(logs.folder)
	}
	return nil
}

// takeBack brings the old data back, also when the time is up. The keeper waits for a start that
// takes longer.
func (rb *Rebuilder) takeBack(
	ctx context.Context, server database.Lifecycle, swap local.Exchange, logs keptLogs,
) error {
	gauge.Wait(ctx, "restoring the old data directory")
	within := func(step func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		return step(ctx)
	}
	if rb.host.o.Control == "" { // systemd would start a killed server again, with half of each data
		_ = within(rb.host.Stop)
	}
	if err := within(rb.host.Kill); err != nil {
		return err
	}
	if err := swap.Undo(); err != nil {
		return err
	}
	return cmp.Or(logs.restore(swap), within(func(ctx context.Context) error { return server.Start(ctx, database.Primary) }))
}

// keptLogs are the binary logs of the old data, and the folder that has those from outside them, if any.
type keptLogs struct {
	paths  []string
	folder string
}

// keepOld has an exchange keep the old data with their logs.
func keepOld(swap local.Exchange) (logs keptLogs, err error) {
	if logs.paths, err = logfile.Index(swap.Index, swap.Data); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return logs, err
	}
	if err := swap.KeepOld(); err != nil {
		return logs, err
	}
	logs.folder, err = swap.KeepLogs(logs.paths)
	return logs, err
}

func (l keptLogs) restore(swap local.Exchange) error {
	others, _ := logfile.Index(swap.Index, swap.Data)
	return swap.RestoreLogs(l.folder, l.paths, others)
}

// isEmpty reports whether the server says that it has no database of users. Positions would prove
// less: no position shows a write that bypassed the binary log.
func (rb *Rebuilder) isEmpty(ctx context.Context) bool {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	schemas, err := rb.host.listSchemas(ctx)
	return err == nil && len(schemas) == 0
}

// KeepTail stops replication with a statement, and saves the binary log from one transaction on. That
// is only a convenience, because the old data are kept as well.
func (rb *Rebuilder) KeepTail(ctx context.Context, stop string, isFirst func(logfile.Transaction) bool) {
	if err := rb.keepTail(ctx, stop, isFirst); err != nil {
		rb.host.o.Log.Warn("could not save the unacknowledged transactions separately; the old data have them", "err", err)
	}
}

func (rb *Rebuilder) keepTail(ctx context.Context, stop string, isFirst func(logfile.Transaction) bool) error {
	ctx, cancel := Soon(ctx, time.Minute)
	defer cancel()
	c, err := rb.host.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	row, err := c.Row(ctx, "SELECT @@log_bin_index AS path")
	if err := cmp.Or(err, c.Exec(ctx, stop)); err != nil {
		return err
	}
	paths, err := logfile.Index(row["path"], rb.host.o.Data)
	if err != nil {
		return err
	}
	return logfile.KeepFrom(rb.host.o.Data, paths, isFirst)
}

// Room fails unless the disk of a directory has room for a copy of so many bytes.
func Room(dir string, bytes uint64) error {
	need := bytes + bytes/10
	if room, _, err := local.Free(dir); err == nil && room < need {
		return fmt.Errorf("the disk of %s has %d MB left, and the base backup needs %d MB", dir, room>>20, need>>20)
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

// enginePlaces are the variables that move an engine's files out of the data directory.
var enginePlaces = strings.Fields("innodb_data_home_dir innodb_log_group_home_dir innodb_undo_directory aria_log_dir_path")

// FitsCopy refuses a server that would start with a copy's tables and its own old logs or system
// tablespace. A server that doesn't answer is judged by its files.
func (rb *Rebuilder) FitsCopy(ctx context.Context) error {
	set := rb.Settings(ctx)
	for _, name := range enginePlaces {
		if dir := set[name]; !rb.isData(dir) {
			return fmt.Errorf("%s is %s, but a rebuild only replaces the data directory; move those files into the data directory", name, dir)
		}
	}
	return nil
}

func (rb *Rebuilder) variables(ctx context.Context) (map[string]string, error) {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	rows, err := rb.host.rows(ctx, "SHOW GLOBAL VARIABLES")
	set := map[string]string{}
	for _, r := range rows {
		set[r["variable_name"]] = r["value"]
	}
	return set, err
}

// isData reports whether a path is the data directory. A relative one begins there.
func (rb *Rebuilder) isData(dir string) bool {
	if !filepath.IsAbs(dir) {
		return filepath.Clean(dir) == "."
	}
	place, err1 := filepath.EvalSymlinks(dir)
	data, err2 := filepath.EvalSymlinks(rb.host.o.Data)
	return err1 == nil && err2 == nil && place == data
}

// CheckReplace implements [database.Seeder].
func (rb *Rebuilder) CheckReplace(ctx context.Context) (string, error) {
	return rb.host.o.Data, cmp.Or(confine.To(rb.host.o.Data).Check(), rb.FitsCopy(ctx))
}
