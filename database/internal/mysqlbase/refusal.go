package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
)

// solevip logs in as an administrator, and no lasting fault is known that keeps those out. Two
// settings keep out everybody else: offline_mode, and an init_connect that fails.

// brokenStatement are the errors of a statement that fails for every account.
var brokenStatement = []uint16{
	1064,             // syntax
	1049, 1054, 1146, // unknown database, column or table
	1115, 1193, 1273, // unknown character set, variable or collation
	1305, // unknown routine
}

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
	// PREPARE runs nothing, but takes only one statement.
	statement := strings.TrimRight(OperatorsPart(rows[0]["statement"]), "; \t\n")
	if statement == "" || strings.Contains(statement, ";") {
		return dbstate.Logins{Result: dbstate.LoginWorks}
	}
	_, _ = l.conn.ExecContext(ctx, "SET sql_mode = DEFAULT, lock_wait_timeout = 1") // a failure shows below
	if _, err = l.conn.ExecContext(ctx, "PREPARE init_connect FROM ?", statement); !slices.Contains(brokenStatement, number(err)) {
		return dbstate.Logins{Result: dbstate.LoginWorks}
	}
	out := dbstate.Logins{
		Result: dbstate.RefusesForGood, Why: fmt.Sprintf("init_connect fails with error %d", number(err)),
		Remedy: "correct init_connect; administrators can still log in",
	}
	if rows, _ = read(ctx, l.conn, h.kind.InitUnsaved); len(rows) > 0 && h.startsWithoutInitConnect(ctx) {
		out.Result = dbstate.RefusesUntilRestart
	}
	return out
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
