package mariadb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/mariadb/internal/tablefiles"
	"github.com/solevip/solevip/internal/host/proc"
)

// seeder sends base backups, and replaces the data with one.
type seeder struct {
	o      *Options
	host   *mysqlbase.Host
	server database.Lifecycle
	db     *connections
	data   *dataDir
	probe  *probe

	fileLimit func() uint64 // see tablefiles.ReadLimit
}

// header precedes a base backup.
type header struct {
	Version string `json:"Version"` // of the server that sends
	State   string `json:"State"`   // its gtid_binlog_state: what its data hold, by server
	// Before is its gtid_binlog_pos before the backup began.
	Before  string `json:"Before"`
	Bytes   uint64 `json:"Bytes"`   // about how large the data are
	HasKeys bool   `json:"HasKeys"` // a key management plugin is loaded

	Upgraded map[string]string `json:"Upgraded"` // see upgradeNotes
}

func (se *seeder) Send(ctx context.Context, to io.Writer) error {
	program, err := exec.LookPath("mariadb-backup")
	if err != nil {
		return errNoBackupProgram
	}
	row, err := mysqlbase.Once(ctx, se.host.Session, `SELECT @@version AS version, @@global.gtid_binlog_state AS state,
		@@global.gtid_binlog_pos AS at, @@datadir AS datadir, COUNT(*) AS plugins FROM information_schema.plugins
		WHERE plugin_type = 'ENCRYPTION' AND plugin_status = 'ACTIVE'`)
	if err != nil {
		return err
	}
	se.probe.forgetLogReset()
	se.db.admitMembers(ctx)
	out := &local.Framed{To: to}
	h := header{row["version"], row["state"], row["at"], mysqlbase.SizeOf(se.o.Data), row["plugins"] != "0",
		readUpgradeNotes(se.o.Data)}
	if err := json.NewEncoder(out).Encode(h); err != nil {
		return err
	}
	failpoint.Reach("mariadb.send.header-sent")
	owner, err := se.data.exchange().Runner() // it follows links among the data
	if err != nil {
		return err
	}
	args, end, err := se.backupLogin(ctx)
	if err != nil {
		return fmt.Errorf("create a directory for mariadb-backup: %w", err)
	}
	defer end()
	args = append(args, "--backup", "--stream=mbstream", "--datadir="+row["datadir"], "--databases-exclude=lost+found")
	args = append(args, "--log-copy-interval=20") // in ms; commits are blocked until its next round
	files, err := tablefiles.List(se.o.Data, se.fileLimit())
	if err != nil {
		return fmt.Errorf("list the tables' files: %w", err)
	}
	command := proc.Command{Path: program, Args: append(args, files.Options()...), User: owner, Stdout: out}
	err = meanwhile(time.Second, func() error { se.unblockBackup(ctx); return nil }, func() error {
		return runBackup(ctx, command, files.NoteOutput, se.o.Password)
	})
	switch {
	case out.Err != nil:
		return fmt.Errorf("send the base backup: %w", out.Err)
	case err != nil:
		return fmt.Errorf("take the base backup: mariadb-backup: %w", err)
	}
	if err := files.CheckBackup(); err != nil {
		return fmt.Errorf("take the base backup: %w", err)
	}
	return out.Close()
}

// backupLogin makes what mariadb-backup needs to log in as the administrator, and returns the options
// that name it. Only the owner of the data can use that, and only root can change the folder.
func (se *seeder) backupLogin(ctx context.Context) (args []string, end func(), err error) {
	dir, err := os.MkdirTemp("", "solevip-copy")
	if err != nil {
		return nil, nil, err
	}
	options, socket, target := filepath.Join(dir, "password.cnf"), filepath.Join(dir, "socket"), filepath.Join(dir, "target")
	endRelay, err := se.host.Relay(ctx, socket)
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	end = func() { endRelay(); os.RemoveAll(dir) }
	text := "[client]\n"
	if se.o.Password != "" { // others could read it in the list of processes
		text += "password = " + optionValue(se.o.Password) + "\n"
	}
	err = errors.Join(os.WriteFile(options, []byte(text), 0o600), os.Mkdir(target, 0o700), os.Chmod(socket, 0o600))
	for _, path := range []string{options, socket, target} {
		err = errors.Join(err, local.ChownLike(path, se.o.Data))
	}
	if err == nil {
		err = os.Chmod(dir, 0o711)
	}
	if err != nil {
		end()
		return nil, nil, err
	}
	return []string{"--defaults-file=" + options, "--user=" + se.o.User, "--socket=" + socket, "--target-dir=" + target}, end, nil
}

func optionValue(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

func (se *seeder) Replace(ctx context.Context, from io.Reader) error {
	swap := se.beginExchange(ctx)
	var h header
	fill := func() (err error) {
		if h, err = se.receive(ctx, swap, from); err != nil {
			return err
		}
		failpoint.Reach("mariadb.rebuild.unpacked")
		if err := se.prepare(ctx, swap); err != nil {
			return err
		}
		return swap.InFresh(func(dir *os.Root) error {
			return cmp.Or(dropLinks(dir), noteOrigin(dir, h.State, h.Before), writeUpgradeNotes(dir, h.Upgraded))
		})
	}
	err := mysqlbase.NameVersions(ctx, se.host, &h.Version, func() error {
		return se.host.Rebuilder.Replace(ctx, se.server, swap, fill)
	})
	return mysqlbase.NameKeys(err, h.HasKeys, "the primary's key file and key management options")
}

// beginExchange first records the binary log's location: the current one if the server responds, or
// else that of the last check.
func (se *seeder) beginExchange(ctx context.Context) local.Exchange {
	brief, cancel := mysqlbase.Soon(ctx, 10*time.Second)
	defer cancel()
	if c, err := se.db.session(brief); err == nil {
		se.data.noteIndex(brief, c)
		c.Close()
	} else {
		se.data.recordIndex(se.probe.lastSettings())
	}
	swap := se.data.exchange()
	swap.Automatic = runner.AutomaticToken(ctx)
	return swap
}

var errNoBackupProgram = errors.New("mariadb-backup isn't installed: install the package mariadb-backup")

// receive unpacks a base backup.
func (se *seeder) receive(ctx context.Context, swap local.Exchange, from io.Reader) (h header, err error) {
	unpack, err1 := exec.LookPath("mbstream")
	_, err2 := exec.LookPath("mariadb-backup")
	if err1 != nil || err2 != nil {
		return h, errNoBackupProgram
	}
	if err := local.ReadHeader(from, &h); err != nil {
		return h, err
	}
	if err := se.host.CheckVersion(ctx, h.Version); err != nil {
		return h, err
	}
	if err := swap.Prepare(local.Layout{Bytes: h.Bytes}); err != nil {
		return h, err
	}
	return h, swap.Unpack(ctx, gauge.Reader(ctx, from, local.ReceivingBackup, h.Bytes), unpack, "-x", "-C", swap.Fresh())
}

// backupOptions is the file in which a backup records its page size, its system tablespace and its
// key management. It may name a plugin, so only a program of the server's user may read it.
const backupOptions = "backup-my.cnf"

// prepare makes a base backup consistent.
func (se *seeder) prepare(ctx context.Context, swap local.Exchange) error {
	program, err := exec.LookPath("mariadb-backup")
	if err != nil {
		return errNoBackupProgram
	}
	owner, err := swap.Runner()
	if err != nil {
		return err
	}
	gauge.Work(ctx, "preparing the base backup with mariadb-backup")
	args := []string{"--defaults-file=" + filepath.Join(swap.Fresh(), backupOptions), "--prepare", "--target-dir=" + swap.Fresh()}
	if err = useOwnKeys(swap, se.host.Rebuilder.Settings(ctx)); err == nil {
		// It opens each table that the backup's log changes.
		args = append(args, tablefiles.RaiseLimit(se.fileLimit()))
		err = runBackup(ctx, proc.Command{Path: program, Args: args, User: owner}, nil)
	}
	if err != nil {
		return fmt.Errorf("prepare the base backup: %w", mysqlbase.Unopened{Err: err})
	}
	return swap.InFresh(func(dir *os.Root) error { return dir.Remove(backupOptions) }) // it may have the key file's password
}

// useOwnKeys makes a backup's options name this server's plugins and key file, whose paths may differ
// from the primary's. If they are unknown, the primary's paths stay.
func useOwnKeys(swap local.Exchange, own map[string]string) error {
	options := map[string]string{}
	err := swap.InFresh(func(dir *os.Root) error {
		text, err := confine.ReadIn(dir, backupOptions)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
			options[name] = value
			mine, known := own[name]
			if known && (name == "plugin_dir" || strings.HasPrefix(name, "file_key_management_")) {
				options[name], text = mine, fmt.Appendf(text, "\n%s=%s\n", name, optionValue(mine))
			}
		}
		return dir.WriteFile(backupOptions, text, 0o600)
	})
	return cmp.Or(err, mysqlbase.KeepKeys(swap, options))
}

// dropLinks deletes the files that lead to tables with a DATA DIRECTORY. The backup has those tables
// itself, and InnoDB refuses one that it also finds in the other place, from an earlier time.
func dropLinks(dir *os.Root) error {
	return fs.WalkDir(dir.FS(), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Ext(path) != ".isl" {
			return err
		}
		if _, err := dir.Stat(strings.TrimSuffix(path, ".isl") + ".ibd"); err != nil {
			return fmt.Errorf("the base backup is missing a table that is stored outside the data directory: %w", err)
		}
		return dir.Remove(path)
	})
}

// runBackup runs mariadb-backup, and fails with its first error. Each gets its lines, and may be nil.
func runBackup(ctx context.Context, c proc.Command, each func(line string), secrets ...string) error {
	c.Env, c.Tee = proc.Env(), &tool.Lines{Fault: backupsError, Each: each}
	return tool.Run(ctx, c, backupsOwn, secrets...)
}

var backupsError = regexp.MustCompile(`^\[\d+\] [-\d]+ [:\d]+ (?i:error): `)

// backupsOwn matches mariadb-backup's own messages. InnoDB's between them may dump a damaged page.
var backupsOwn = regexp.MustCompile(`^(\[\d+\] |\S*maria(db-)?backup: )`)

// unblockAfter is how long a heartbeat may block a base backup.
const unblockAfter = 2 * time.Second

// unblockBackup releases an unacknowledged heartbeat. A backup's lock waits for every commit, so
// with alone_after: never the backup that would provide a standby could not finish.
func (se *seeder) unblockBackup(ctx context.Context) {
	ctx, cancel := mysqlbase.Soon(ctx, 5*time.Second)
	defer cancel()
	err := se.db.withFacts(ctx, func(c *session, f facts) error {
		if ms, _ := strconv.ParseFloat(f.firstWaiting()["time_ms"], 64); ms > float64(unblockAfter.Milliseconds()) {
			return c.endHeartbeat(ctx, f)
		}
		return nil
	})
	if err != nil { // it is tried again
		se.o.Log.Debug("could not release a heartbeat write from its semi-sync wait", "err", err)
	}
}

// tailBegins is the first transaction after the fork in each domain that has errant ones. It is nil
// unless the server that wrote last before the fork wrote them all.
func tailBegins(errant database.Errant, fork string) (first position) {
	last, _ := parsePosition(errant.Positions)
	at, _ := parsePosition(fork)
	for _, g := range last {
		i := slices.IndexFunc(at, func(f gtid) bool { return f.domain == g.domain && f.server == g.server && f.number < g.number })
		if i < 0 {
			return nil
		}
		first = append(first, gtid{g.domain, g.server, at[i].number + 1})
	}
	return first.unique()
}

func (se *seeder) Renew(ctx context.Context, from io.Reader, errant database.Errant, fork string) error {
	for _, first := range tailBegins(errant, fork) {
		se.host.Rebuilder.KeepTail(ctx, "STOP SLAVE", func(t logfile.Transaction) bool { return gtidOf(t) == first })
	}
	return se.Replace(ctx, from)
}

func (se *seeder) Describe(ctx context.Context) (any, error) {
	se.db.admitMembers(ctx)
	row, err := mysqlbase.Once(ctx, se.host.Session, "SELECT @@global.gtid_binlog_state AS state, @@log_bin_index AS logs")
	if err != nil {
		return nil, err
	}
	logs, err := logfile.Index(row["logs"], se.o.Data)
	if len(logs) == 0 {
		return nil, cmp.Or(err, errors.New("the server has no binary log"))
	}
	oldest, err := mysqlbase.Once(ctx, se.host.Session, "SELECT BINLOG_GTID_POS("+mysqlbase.Quote(filepath.Base(logs[0]))+", 4) AS at")
	if err != nil {
		return nil, err
	}
	return se.host.Rebuilder.Describe(ctx, row["state"], oldest["at"])
}

func (se *seeder) Restore(ctx context.Context, b database.Backup) error {
	swap := se.beginExchange(ctx)
	ready := func(dir *os.Root, o mysqlbase.Origin) error {
		if mysqlbase.Unprepared(dir) {
			if err := se.prepare(ctx, swap); err != nil {
				return err
			}
		}
		return cmp.Or(backup.Remove(dir, "*master*.info", "relay-log*.info", "*.pid"), dropLinks(dir), noteOrigin(dir, o.Has, ""))
	}
	stop := func(ctx context.Context) error {
		return se.db.withSession(ctx, func(c *session) error { return c.Do(ctx, "STOP SLAVE", flushEngine) })
	}
	return se.host.Rebuilder.Restore(ctx, se.server, swap, b,
		mysqlbase.Restoring{Ready: ready, Compare: se.compareBackup, Stop: stop})
}

// compareBackup can't detect a transaction that the primary lacks while it has later ones of the
// same server. The primary's log has a hole there, so it refuses to send from that position.
func (se *seeder) compareBackup(ctx context.Context, o mysqlbase.Origin) error {
	f, err := se.db.facts(ctx)
	at, err1 := parsePosition(f.set["gtid_slave_pos"])
	has, err2 := parsePosition(o.Has)
	purged, err3 := parsePosition(o.Purged)
	switch err := cmp.Or(err, err1, err2, err3); {
	case err != nil:
		return err
	case !at.reaches(purged):
		return mysqlbase.ErrPurged
	case len(at.beyond(has)) > 0 || f.replica["last_io_errno"] == errSourceLog:
		return database.ErrNoAncestor
	}
	return nil
}

// Received implements [database.Seeder].
func (se *seeder) Received() uint64 { return se.data.exchange().Received() }

// IsTail implements [database.Seeder].
func (*seeder) IsTail(errant database.Errant, fork string) bool {
	return tailBegins(errant, fork) != nil
}
