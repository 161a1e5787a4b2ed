package mysqlbase

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlclients"
	"github.com/solevip/solevip/database/internal/refusal"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
)

// solevip logs in as an administrator, and no lasting fault is known that keeps those out. Two
// settings keep out everybody else: offline_mode, and an init_connect that fails.

// brokenStatement are the errors of a statement that would fail for every account.
var brokenStatement = []uint16{
	1064,             // syntax
	1049, 1054, 1146, // unknown database, column or table
	1115, 1193, 1273, // unknown character set, variable or collation
	errUnknownRoutine,
}

const errUnknownRoutine = 1305

// testLogin opens a new connection, and finds out whether a client could.
func (h *Host) testLogin(ctx context.Context) dbstate.Logins {
	l, _, err := h.connectHere(ctx)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return dbstate.NewSocketGone("the socket " + h.o.Socket)
	} else if err != nil {
		return dbstate.Logins{}
	}
	defer l.close()
	rows, err := read(ctx, l.conn, h.kind.LoginSettings)
	if err != nil {
		return dbstate.Logins{}
	}
	if rows[0]["offline"] == "1" {
		return dbstate.Logins{Result: dbstate.Refuses, Why: "offline_mode is on", Remedy: "SET GLOBAL offline_mode = OFF"}
	}
	statement := strings.TrimRight(OperatorsPart(rows[0]["statement"]), "; \t\n")
	failure := failsEverywhere(ctx, l.conn, statement)
	if failure == 0 && statement != "" && l.conn.PingContext(ctx) != nil { // a demotion has ended the session
		return dbstate.Logins{}
	}
	if subject := (suspicion{h.lastMet(), statement, failure}); subject != h.login.suspected {
		h.login.suspected, h.login.evidence = subject, refusal.Evidence{}
	}
	if failure == 0 {
		return dbstate.Logins{Result: dbstate.LoginWorks}
	}
	sample, err := h.sampleLogins(ctx, l.conn)
	if err != nil {
		return dbstate.Logins{}
	}
	out := dbstate.Logins{
		Result: h.login.evidence.Weigh(sample), Why: fmt.Sprintf("init_connect fails with error %d", failure),
		Remedy: "correct init_connect; administrators can still log in",
	}
	if out.Result == dbstate.RefusesUntilRestart {
		if rows, _ = read(ctx, l.conn, h.kind.InitUnsaved); len(rows) == 0 || !h.startsWithoutInitConnect(ctx) {
			out.Result = dbstate.RefusesForGood
		}
	}
	return out
}

// suspicion is what a [refusal.Evidence] is about.
type suspicion struct {
	server    local.Process
	statement string
	failure   uint16
}

// mostDatabases limits the search for a default database in which a statement works.
const mostDatabases = 200

// failsEverywhere returns the error of a statement that fails whichever database a client names, or 0.
// It changes the session's settings.
func failsEverywhere(ctx context.Context, c *sql.Conn, statement string) uint16 {
	if statement == "" || strings.Contains(statement, ";") { // PREPARE runs nothing, but takes only one statement
		return 0
	}
	prepare := func() uint16 {
		_, err := c.ExecContext(ctx, "PREPARE init_connect FROM ?", statement)
		return number(err)
	}
	_, _ = c.ExecContext(ctx, "SET sql_mode = DEFAULT, lock_wait_timeout = 1") // a failure shows below
	failure := prepare()
	if !slices.Contains(brokenStatement, failure) {
		return 0
	} else if failure != errUnknownRoutine { // an unqualified table gives another error without a database
		return failure
	}
	const query = "SELECT DISTINCT routine_schema AS name FROM information_schema.routines " +
		"WHERE LOCATE(LOWER(routine_name), LOWER(?)) LIMIT ?"
	databases, err := read(ctx, c, query, statement, mostDatabases)
	if err != nil || len(databases) == mostDatabases {
		return 0
	}
	for _, d := range databases {
		_, err := c.ExecContext(ctx, "USE `"+strings.ReplaceAll(d["name"], "`", "``")+"`")
		if err != nil || !slices.Contains(brokenStatement, prepare()) {
			return 0
		}
	}
	return failure
}

func (h *Host) sampleLogins(ctx context.Context, c *sql.Conn) (s refusal.Sample, err error) {
	const query = "SHOW GLOBAL STATUS WHERE variable_name IN ('Connections', 'Aborted_clients', 'Aborted_connects')"
	s.At, s.Own = time.Now(), h.login.dials.Load()
	counters, err1 := read(ctx, c, query)
	sessions, err2 := read(ctx, c, "SHOW PROCESSLIST")
	into := map[string]*int64{
		"Connections": &s.Connections, "Aborted_clients": &s.Aborted, "Aborted_connects": &s.Denied,
	}
	for _, r := range counters {
		*into[r["variable_name"]], _ = strconv.ParseInt(r["value"], 10, 64)
	}
	var users []string
	for _, r := range sessions {
		if port, known := clientPort(r["host"]); known && port == 0 && r["user"] != "system user" {
			continue
		}
		id, _ := strconv.ParseInt(r["id"], 10, 64)
		s.Remote = append(s.Remote, id)
		isClient := !slices.Contains([]string{Account, h.kind.Member, "unauthenticated user", "system user"}, r["user"])
		if isClient && slices.Contains([]string{"Sleep", "Query", "Execute"}, r["command"]) {
			s.Clients = append(s.Clients, id)
		}
		if isClient {
			users = append(users, r["user"])
		}
	}
	s.HasSpared = mysqlclients.MaySkipInitConnect(ctx, testConn{c}, h.kind.Dialect, users)
	s.Internal = countCleanups(ctx, c)
	return s, cmp.Or(err1, err2)
}

// testConn is the connection of a test login.
type testConn struct{ conn *sql.Conn }

func (c testConn) Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error) {
	return read(ctx, c.conn, query, args...)
}

// countCleanups estimates how often a MariaDB replica has cleaned mysql.gtid_slave_pos, each time in a
// new thread. It is 0 on MySQL, and after an error.
func countCleanups(ctx context.Context, c *sql.Conn) (applied int64) {
	rows, _ := read(ctx, c, "SELECT 1 /*M! , @@gtid_slave_pos AS position, @@gtid_cleanup_batch_size AS batch */")
	if len(rows) == 0 {
		return 0
	}
	for gtid := range strings.SplitSeq(rows[0]["position"], ",") {
		sequence, _ := strconv.ParseInt(gtid[strings.LastIndexByte(gtid, '-')+1:], 10, 64)
		applied += sequence
	}
	batch, _ := strconv.ParseInt(rows[0]["batch"], 10, 64)
	return applied / max(batch, 1)
}

// startsWithoutInitConnect reports whether the option files are known not to set init_connect. The
// server can't tell, because any SET GLOBAL hides where a value came from, and a switchover runs one.
func (h *Host) startsWithoutInitConnect(ctx context.Context) bool {
	options, err := relaysync.OptionsOf(ctx, h.lastMet().ID, h.kind.Sections...)
	return err == nil && !slices.ContainsFunc(options, initConnectOption.MatchString)
}

var initConnectOption = regexp.MustCompile(`^--(loose[-_])?init[-_]connect=.`)

// LastLogin returns the result of the last test login, if that is recent and was made to this process.
func (h *Host) LastLogin() dbstate.Logins { return h.login.result(h.lastMet()) }

func (h *Host) lastMet() local.Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process
}

// Shutdown stops the server in order. It signals the process, because the unit's stop needs a login,
// and would count as an operator's. A stop releases waiting commits, so demote comes first.
func (h *Host) Shutdown(ctx context.Context, demote func(ctx context.Context, patient bool) error) error {
	p := h.Find()
	if err := demote(ctx, false); err != nil || p == (local.Process{}) || !p.Runs() {
		return err
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return h.awaitEnd(ctx, p)
}
