package db_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestUnattendedMovesWaitForWork(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, onAll, withPreempt{}, scenario{name: "real tools", befall: func(b *bed, primary, standby string) {
		defer b.easeOff(0)()
		b.createArchive(primary)
		b.namesEachTool(primary, standby)
		b.drainsAwaitWork(primary, standby)
	}})
}

// createArchive fills a table that no socket's buffer holds, so a tool stalls until its output is read.
func (b *bed) createArchive(primary string) {
	const digits = "(SELECT 0 AS n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 UNION SELECT 5)"
	b.insist(primary, []string{
		"CREATE TABLE shop.archive (id INT PRIMARY KEY, note TEXT)",
		"INSERT INTO shop.archive SELECT a.n*216 + b.n*36 + c.n*6 + d.n, REPEAT('x', 4000) FROM " +
			digits + " a, " + digits + " b, " + digits + " c, " + digits + " d",
	})
	b.must(b.by.paired(b))
}

// stalledTool is a program whose output nobody reads yet.
type stalledTool struct {
	cmd  *exec.Cmd
	out  io.Reader
	said lastBytes
}

func (b *bed) startTool(node string, argv ...string) *stalledTool {
	b.t.Helper()
	tool := &stalledTool{cmd: b.On(context.Background(), node, argv...)}
	tool.cmd.Stderr, tool.cmd.WaitDelay = &tool.said, time.Second
	tool.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := tool.cmd.StdoutPipe()
	b.must(err)
	tool.out = out
	b.must(tool.cmd.Start())
	b.t.Cleanup(tool.kill)
	return tool
}

func (s *stalledTool) finish() error {
	_, _ = io.Copy(io.Discard, s.out) // Wait reports a failure
	if err := s.cmd.Wait(); err != nil {
		return fmt.Errorf("%v: %w: %s", s.cmd.Args, err, s.said)
	}
	return nil
}

func (s *stalledTool) kill() {
	if s.cmd.ProcessState == nil {
		_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = s.cmd.Wait()
	}
}

// workOf is the work that the dry run of a switchover names in JSON.
func (b *bed) workOf(asked string) (work []api.Work, said string) {
	out, _ := b.ask(asked, "switchover", "--dry-run", "-o", "json") // a refused move is a row too
	var moves []struct{ Work []api.Work }
	if _, list, _ := strings.Cut("\n"+out, "\n["); json.Unmarshal([]byte("["+list), &moves) != nil || len(moves) != 1 {
		return []api.Work{{Kind: api.WorkUnknown}}, out
	}
	return moves[0].Work, out
}

// awaitWork waits until a switchover names exactly one job, or none if kind is "".
func (b *bed) awaitWork(node, kind, tool string) {
	b.t.Helper()
	var said string
	err := b.awaited(fmt.Sprintf("a dry run names %q of %q on %s", kind, tool, node), func() bool {
		var work []api.Work
		if work, said = b.workOf("arb"); kind == "" || len(work) != 1 {
			return kind == "" && len(work) == 0
		}
		return work[0].Node == node && work[0].Kind == kind && strings.Contains(work[0].Tool, tool)
	})
	if err != nil {
		b.t.Errorf("%v, but:\n%s", err, said)
	} else if kind != "" {
		b.t.Log(strings.SplitN(said, "\n", 2)[0])
	}
}

// namesTool runs a tool until a dry run has named it, and then kills it.
func (b *bed) namesTool(node, kind, tool string, argv ...string) {
	b.t.Helper()
	running := b.startTool(node, argv...)
	b.awaitWork(node, kind, tool)
	if running.kill(); b.t.Failed() {
		b.t.Logf("%s said: %s", argv[0], running.said)
	}
	b.awaitWork("", "", "")
}

// toolCommand is a client program of the bed's kind, as the administrator on the server's socket.
func (b *bed) toolCommand(program string, args ...string) []string {
	switch e := b.engine.(type) {
	case postgreSQL:
		program = e.programs() + "/" + program
		return append([]string{program, "--host=" + private + "/run", "--username=postgres"}, args...)
	case mySQL:
		program = e.programs() + "/" + program
	}
	socket := private + "/" + b.engine.socket()
	return append([]string{program, "--no-defaults", "--user=root", "--socket=" + socket}, args...)
}

func (b *bed) dumpCommand() []string {
	switch b.engine.(type) {
	case postgreSQL:
		return b.toolCommand("pg_dump", "--table=shop.archive", "postgres")
	case mySQL:
		return b.toolCommand("mysqldump", "--single-transaction", "--set-gtid-purged=OFF", "shop", "archive")
	}
	return b.toolCommand("mariadb-dump", "--single-transaction", "shop", "archive")
}

func (b *bed) namesEachTool(primary, standby string) {
	b.t.Log("a reader of the log is no work")
	b.startTool(primary, b.engine.readLog(b, primary, b.t.TempDir())...)
	b.awaitWork("", "", "")
	for _, node := range []string{primary, standby} {
		b.namesTool(node, "dump", "", b.dumpCommand()...)
	}
	if b.isPostgreSQL() {
		b.namesPostgreSQLTools(primary, standby)
	} else {
		b.namesMySQLTools(primary, standby)
	}

	b.t.Log("a schema change counts while it waits for a lock")
	_, release := b.sit(b.local(primary), "BEGIN", "SELECT 1 FROM shop.archive WHERE id = 0")
	altered := make(chan error, 1)
	go func() { _, err := b.do(primary, "ALTER TABLE shop.archive ADD COLUMN n INT"); altered <- err }()
	b.awaitWork(primary, "schema change", "ALTER TABLE")
	release()
	b.must(<-altered)
	b.awaitWork("", "", "")
}

func (b *bed) namesPostgreSQLTools(primary, standby string) {
	for _, node := range []string{primary, standby} {
		b.namesTool(node, "backup", "pg_basebackup",
			b.toolCommand("pg_basebackup", "--pgdata=-", "--format=tar", "--wal-method=fetch", "--checkpoint=fast")...)
	}
	start := "SELECT pg_backup_start('nightly', true)"
	if b.mustDo(primary, "SELECT to_regproc('pg_backup_start') IS NULL") == "true" {
		start = "SELECT pg_start_backup('nightly', true, false)"
	}
	_, end := b.sit(b.local(primary), start)
	b.awaitWork(primary, "backup", "pg_backup_start")
	end()

	b.t.Log("an index waits for an open COPY, and the refusal names the statement that ends that")
	_, end = b.sit(b.local(primary), "BEGIN", "LOCK TABLE shop.archive IN ROW EXCLUSIVE MODE") // as COPY FROM does
	defer end()
	out, _ := b.ask(primary, "switchover", group)
	_, statement, _ := strings.Cut(out, "to abort it, run ")
	statement, _, isNamed := strings.Cut(statement, " on the primary")
	if !isNamed {
		b.t.Fatalf("the refusal names no statement:\n%s", out)
	}
	index := b.startTool(primary, b.toolCommand("psql", "-c", "CREATE INDEX CONCURRENTLY ON shop.archive (id)")...)
	b.awaitWork(primary, "schema change", "CREATE INDEX")
	b.mustDo(primary, statement)
	b.must(index.finish())
}

func (b *bed) namesMySQLTools(primary, standby string) {
	for _, program := range []string{"pt-online-schema-change", "mydumper"} { // from test/setup-percona.sh
		_, err := exec.LookPath(program)
		need.Available(b.t, err)
	}
	socket := private + "/" + b.engine.socket()
	for _, node := range []string{primary, standby} {
		if b.isMySQL() {
			_, end := b.sit(b.local(node), "LOCK INSTANCE FOR BACKUP") // as xtrabackup does
			b.awaitWork(node, "backup", "")
			end()
			continue
		}
		b.namesTool(node, "backup", "", b.toolCommand("mariadb-backup", "--datadir="+private+"/data", "--backup",
			"--stream=mbstream", "--target-dir="+private+"/streamed")...)
	}

	dumps := b.t.TempDir()
	_, end := b.sit(b.local(primary), "LOCK TABLES shop.archive WRITE")
	dump := b.startTool(primary, "mydumper", "--user=root", "--socket="+socket, "--database=shop",
		"--tables-list=archive", "--no-locks", "--no-schemas", "--outputdir="+dumps)
	b.awaitWork(primary, "dump", "")
	end()
	b.must(dump.finish())

	b.t.Log("a paused migration counts, and the triggers of a killed one don't")
	pause := dumps + "/pause"
	b.must(os.WriteFile(pause, nil, 0o600))
	migration := b.startTool(primary, "pt-online-schema-change", "--execute", "--alter=ADD COLUMN m INT",
		"--recursion-method=none", "--chunk-size=10", "--pause-file="+pause, "u=root,D=shop,t=archive,S="+socket)
	const triggers = "SELECT COUNT(*) FROM information_schema.triggers WHERE trigger_name LIKE 'pt_osc%'"
	if b.awaited("", func() bool { return b.mustDo(primary, triggers) == "3" }) != nil {
		migration.kill()
		b.t.Fatalf("the migration has made no triggers: %s", migration.said)
	}
	time.Sleep(2 * time.Second) // it has copied its first chunk
	b.awaitWork(primary, "schema change", "pt-online-schema-change")
	b.drainWaits(standby, "pt-online-schema-change")
	migration.kill()
	_, end = b.sit(b.local(primary), "USE shop")
	defer end()
	b.awaitWork("", "", "")
	b.answers(primary, triggers, "3")

	b.t.Log("gh-ost counts while its heartbeat is fresh")
	b.insist(primary, []string{
		"CREATE TABLE shop._archive_ghc (id INT PRIMARY KEY, last_update TIMESTAMP NULL, hint VARCHAR(64))",
		"INSERT INTO shop._archive_ghc VALUES (1, NOW() + INTERVAL 1 HOUR, 'heartbeat')",
	})
	b.awaitWork(primary, "schema change", "gh-ost")
	b.mustDo(primary, "UPDATE shop._archive_ghc SET last_update = NOW() - INTERVAL 1 MINUTE")
	b.awaitWork("", "", "")
}

// drainWaits wants a drain with a short timeout to give up, and to name some work.
func (b *bed) drainWaits(node, work string) {
	b.t.Helper()
	out, err := b.ask(node, strings.Fields(drainCommand(b, node, "--timeout 2s"))...)
	if err == nil || !strings.Contains(out, work) || !strings.Contains(out, "waits until") {
		b.t.Errorf("the drain of %s does not wait for %s: %v\n%s", node, work, err, out)
	}
}

// drainsAwaitWork drains each member during a dump. The failback after the primary's drain waits too.
func (b *bed) drainsAwaitWork(primary, standby string) {
	var next *stalledTool
	for _, node := range []string{standby, primary} {
		dump := b.startTool(node, b.dumpCommand()...)
		_, err := dump.out.Read(make([]byte, 1)) // it has logged in a moment ago
		b.must(err)
		drain := b.startTool(node, slices.Concat([]string{b.Binary}, strings.Fields(drainCommand(b, node, "")))...)
		b.tells("arb", "the drain of "+node+" waits, because a dump of "+group+" is running on "+node)
		b.stays(primary, "during a dump")
		if b.must(dump.finish()); node == primary {
			b.takenBy(standby)
			next = b.startTool(standby, b.dumpCommand()...)
		}
		b.must(drain.finish())
		b.t.Logf("the drain of %s:\n%s", node, drain.said)
	}
	b.tells("arb", "a dump of "+group+" is running on "+standby)
	b.t.Log(b.mustAsk("arb", "status"))
	time.Sleep(2 * failbackDelay)
	b.stays(standby, "while the failback waits")
	b.must(next.finish())
	b.takenBy(primary)
	b.must(b.by.paired(b))

	b.t.Log("an operator's switchover names the dump, and goes on")
	_, err := b.startTool(primary, b.dumpCommand()...).out.Read(make([]byte, 1))
	b.must(err)
	out := b.mustAsk("arb", "node", "standby", "--dry-run", primary) + b.mustAsk("arb", "switchover", group)
	if strings.Count(out, "warning: a dump of "+group+" is running on "+primary) != 2 {
		b.t.Errorf("the commands don't name the dump:\n%s", out)
	}
	b.takenBy(standby)
}
