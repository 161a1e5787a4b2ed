package db_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/solevip/solevip/test/kit/lab"
)

// binlogArchive streams the binary logs of whichever server has the address. Names and positions
// differ between servers, so each connection fetches all logs into a directory of its own.
type binlogArchive struct {
	reader, client string   // programs
	options        []string // of the reader, to reach the address

	mu   sync.Mutex
	dirs []string // oldest first; the last one is being written
}

func (*binlogArchive) setUp(b *bed) {
	b.must(os.Mkdir(filepath.Join(b.production.dir, "archive"), 0o755))
}

func (a *binlogArchive) start(b *bed) {
	b.production.repeat("the archive's reader", retryPause/5, func(ctx context.Context) error {
		dir, err := os.MkdirTemp(filepath.Join(b.production.dir, "archive"), "")
		if err != nil {
			return err
		}
		a.mu.Lock()
		a.dirs = append(a.dirs, dir)
		a.mu.Unlock()
		defer a.prune()
		return b.runTool(ctx, appHost, slices.Concat([]string{a.reader, "--no-defaults", "--read-from-remote-server", "--host=" + lab.VIP.String(), "--user=reader",
			"--raw", "--stop-never", "--result-file=" + dir + "/"}, a.options, []string{""})...) // without a name it begins with the oldest log
	})
}

// prune deletes the newest directory if it is empty, and otherwise older ones with the same logs.
func (a *binlogArchive) prune() {
	a.mu.Lock()
	defer a.mu.Unlock()
	newest := a.dirs[len(a.dirs)-1]
	origin := originOf(newest)
	a.dirs = slices.DeleteFunc(a.dirs, func(dir string) bool {
		needless := dir == newest && origin == "" || dir != newest && originOf(dir) == origin
		return needless && os.RemoveAll(dir) == nil
	})
}

func logsIn(dir string) []string {
	files, _ := filepath.Glob(dir + "/binlog.*") // the pattern is valid
	return files
}

// originOf is the name of the first log in a directory, with the time and the server's id from its
// first event. It is empty if there is none.
func originOf(dir string) string {
	files := logsIn(dir)
	if len(files) == 0 {
		return ""
	}
	f, err := os.Open(files[0])
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, 13)
	if n, _ := f.Read(head); n < len(head) {
		return ""
	}
	return filepath.Base(files[0]) + string(head)
}

func (a *binlogArchive) directories() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.dirs)
}

func (a *binlogArchive) flush(b *bed, primary string) {
	b.t.Helper()
	b.insist(primary, b.engine.say(rotateLog))
	next := b.newestBinaryLog(primary)
	head := func(dir string) []byte {
		text, _ := os.ReadFile(filepath.Join(dir, next))
		return text[:min(13, len(text))]
	}
	b.await("the archive has reached "+next+" of "+primary, func() bool {
		dirs := a.directories()
		return len(dirs) > 0 && bytes.Equal(head(dirs[len(dirs)-1]), head(b.file(primary, "data")))
	})
}

// decode turns the logs in a directory into statements. The last log may end in the middle of an
// event, so the reader's exit code says nothing; rows that are missing will.
func (a *binlogArchive) decode(b *bed, dir string, options []string) []byte {
	out, err := exec.CommandContext(b.t.Context(), a.reader, slices.Concat([]string{"--no-defaults"}, options, logsIn(dir))...).Output()
	if ended, is := errors.AsType[*exec.ExitError](err); is && len(options) > 0 && bytes.Contains(ended.Stderr, []byte("missing data")) {
		return a.decode(b, dir, nil) // MariaDB's reader refuses a position before the first log
	}
	return out
}

// apply replays the newest directory. If its logs begin after the backup, as those of a new copy do,
// an older directory supplies what comes before their first transaction. The pattern finds the
// beginning of a transaction, and its group is the GTID.
func (a *binlogArchive) apply(b *bed, host string, options []string, begin *regexp.Regexp, continuesBackup func(gtid string) bool) {
	b.t.Helper()
	dirs := a.directories()
	parts := [][]byte{a.decode(b, dirs[len(dirs)-1], options)}
	for _, dir := range slices.Backward(dirs[:len(dirs)-1]) {
		first := begin.FindSubmatch(parts[0])
		if first == nil || continuesBackup(string(first[1])) {
			break
		}
		if before, _, found := bytes.Cut(a.decode(b, dir, options), first[0]); found && begin.Match(before) {
			parts = slices.Insert(parts, 0, before[:bytes.LastIndexByte(before, '\n')+1])
		}
	}
	// The server is deleted after its rows are counted, so it need not sync each of them to the disk.
	b.insist(host, []string{"SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL sync_binlog = 0"})
	for _, part := range parts {
		cmd := b.On(b.t.Context(), host, a.client, "--no-defaults", "--user=root", "--binary-mode", "--socket="+private+"/mysqld.sock")
		cmd.Stdin = bytes.NewReader(part)
		b.must(runQuietly(cmd, "the replay of the archive"))
	}
}

// baseBackup is the directory of the backup that is restored.
func (b *bed) baseBackup() string { return filepath.Join(b.production.dir, "base") }

func (b *bed) copyBaseBackup(host string) {
	b.t.Helper()
	b.must(runQuietly(exec.CommandContext(b.t.Context(), "cp", "-a", b.baseBackup(), b.file(host, "data")), "cp"))
}

// backupPort is MariaDB's extra_port. mariadb-backup needs two connections, and a full server keeps one.
const backupPort = "3308"

// mariaDBBackup implements [backupTools] with mariadb-backup and mariadb-binlog.
type mariaDBBackup struct{ binlogArchive }

func (mariaDB) backupTools() backupTools {
	return &mariaDBBackup{binlogArchive{reader: "mariadb-binlog", client: "mariadb", options: []string{"--stop-never-slave-server-id=999"}}}
}

func (*mariaDBBackup) backUp(ctx context.Context, b *bed, node string, _, base bool) error {
	tool := []string{"mariadb-backup", "--no-defaults", "--user=root", "--host=127.0.0.1", "--port=" + backupPort, "--datadir=" + private + "/data", "--backup"}
	if !base {
		return b.runTool(ctx, node, append(tool, "--slave-info", "--stream=mbstream", "--target-dir="+private+"/streamed")...)
	}
	target := "--target-dir=" + b.baseBackup()
	if err := os.RemoveAll(b.baseBackup()); err != nil {
		return err
	}
	if err := b.runTool(ctx, node, append(tool, target)...); err != nil {
		return err
	}
	return b.runTool(ctx, node, "mariadb-backup", "--no-defaults", "--prepare", target)
}

func (*mariaDBBackup) restore(b *bed, host string) {
	b.t.Helper()
	b.copyBaseBackup(host)
	b.startRestored(host, mariaDB{})
}

// position is the last transaction of the base backup.
func (*mariaDBBackup) position(b *bed) string {
	b.t.Helper()
	named, err := filepath.Glob(b.baseBackup() + "/*_binlog_info") // by the release
	if err != nil || len(named) != 1 {
		b.t.Fatalf("where the backup ends: %v, %v", named, err)
	}
	info, err := os.ReadFile(named[0])
	b.must(err)
	fields := strings.Fields(string(info))
	return fields[len(fields)-1]
}

func (m *mariaDBBackup) follow(b *bed, host string) {
	b.t.Helper()
	b.insist(host, []string{"SET GLOBAL gtid_slave_pos = '" + m.position(b) + "'",
		"CHANGE MASTER TO master_host = '" + lab.VIP.String() + "', master_user = 'reader', master_use_gtid = slave_pos, master_connect_retry = 1", "START SLAVE"})
}

func (*mariaDBBackup) saysAhead(b *bed, host string) bool {
	log, _ := os.ReadFile(b.file(host, b.engine.logFile()))
	return strings.Contains(string(log), "which is not in the master's binlog")
}

func (m *mariaDBBackup) replay(b *bed, host string) {
	b.t.Helper()
	number := func(gtid string) int {
		n, err := strconv.Atoi(gtid[strings.LastIndexByte(gtid, '-')+1:])
		b.must(err)
		return n
	}
	from := m.position(b)
	m.apply(b, host, []string{"--skip-gtid-strict-mode", "--start-position=" + from}, regexp.MustCompile(`\tGTID (\d+-\d+-\d+)\s`),
		func(gtid string) bool { return number(gtid) <= number(from)+1 })
}

// mySQLBackup implements [backupTools] with a clone as the base backup, mysqldump and mysqlbinlog.
type mySQLBackup struct {
	binlogArchive
	mySQL
}

func (m mySQL) backupTools() backupTools {
	return &mySQLBackup{binlogArchive{reader: m.programs() + "/mysqlbinlog", client: m.programs() + "/mysql", options: []string{"--port=" + m.port(), "--connection-server-id=999"}}, m}
}

// start first purges the logs from before db init enabled GTIDs. The reader begins with the oldest
// log, and the server refuses to send transactions without a GTID.
func (m *mySQLBackup) start(b *bed) {
	primary := b.primaryNode()
	b.insist(primary, []string{"PURGE BINARY LOGS TO '" + b.newestBinaryLog(primary) + "'"})
	m.binlogArchive.start(b)
}

func (m *mySQLBackup) backUp(ctx context.Context, b *bed, node string, _, base bool) error {
	login := []string{"--no-defaults", "--user=root", "--socket=" + private + "/mysqld.sock"}
	if !base {
		return b.runTool(ctx, node, slices.Concat([]string{m.programs() + "/mysqldump"}, login, []string{"--all-databases", "--single-transaction", "--source-data=2"})...)
	}
	if err := os.RemoveAll(b.baseBackup()); err != nil {
		return err
	}
	return b.runTool(ctx, node, slices.Concat([]string{m.client}, login, []string{"-e", "CLONE LOCAL DATA DIRECTORY = '" + b.baseBackup() + "'"})...)
}

func (*mySQLBackup) restore(b *bed, host string) {
	b.t.Helper()
	b.copyBaseBackup(host)
	b.startRestored(host, mySQL{mariaDB{more: "gtid_mode = ON\nenforce_gtid_consistency = ON\nskip_replica_start = ON\nskip_log_bin"}})
}

func (m *mySQLBackup) follow(b *bed, host string) {
	b.t.Helper()
	b.insist(host, slices.Insert(m.copyFrom(lab.VIP), 1, "CHANGE REPLICATION SOURCE TO source_connect_retry = 1, source_retry_count = 86400"))
}

func (*mySQLBackup) saysAhead(b *bed, host string) bool {
	log, _ := os.ReadFile(b.file(host, b.engine.logFile()))
	return strings.Contains(string(log), "has more GTIDs than the source")
}

// replay leaves it to the server to skip the transactions that the backup has.
func (m *mySQLBackup) replay(b *bed, host string) {
	b.t.Helper()
	m.apply(b, host, nil, regexp.MustCompile(`GTID_NEXT= '([0-9a-f-]+:\d+)'`), func(gtid string) bool {
		has, err := b.do(host, fmt.Sprintf("SELECT GTID_SUBSET('%s', @@global.gtid_executed)", gtid))
		b.must(err)
		return has == "1"
	})
}
