package mariadb

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// A replica that runs a statement again can store other values than the primary, for example in
// another time zone. So solevip replaces MariaDB's default, MIXED, with ROW. It does so on the running
// server after each start, and in no option file: whatever its name, such a file would override some
// of the operator's.

// keepFormat makes the applier log each transaction in the format in which it arrived. With ROW it
// would leave out a statement that changes no row, and its GTID. That gap would look like a skipped
// transaction here, and after a promotion like an errant one on the other members.
const keepFormat = "SET SESSION binlog_format = MIXED" + mysqlbase.OwnStatement

// formatIsSet is a condition on information_schema.system_variables: the format is solevip's.
const formatIsSet = "variable_name = 'BINLOG_FORMAT' AND global_value = 'ROW' AND global_value_origin = 'SQL'"

// choices are the settings that the operator's own options decide, for one process of the server.
type choices struct {
	mu      sync.Mutex
	process local.Process
	known   bool
	chosen
}

type chosen struct {
	format bool // binlog_format
	access bool // transaction_read_only
}

var (
	formatOption = regexp.MustCompile(`^--(loose[-_])?binlog[-_]format\b`)
	accessOption = regexp.MustCompile(`^--(loose[-_])?((skip|disable)[-_])?transaction[-_]read[-_]only\b`)
)

// last returns the result of the last read, and whether there was one for this process.
func (ch *choices) last(p local.Process) (is chosen, known bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.process != p {
		return chosen{}, false
	}
	return ch.chosen, ch.known
}

func (ch *choices) record(p local.Process, is chosen, known bool) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.process, ch.chosen, ch.known = p, is, known
}

// read searches the server's option files and its command line.
func (ch *choices) read(ctx context.Context, p local.Process) (chosen, error) {
	options, err := relaysync.OptionsOf(ctx, p.ID, "--mysqld")
	if err != nil {
		return chosen{}, err
	}
	is := chosen{
		format: slices.ContainsFunc(options, formatOption.MatchString),
		access: slices.ContainsFunc(options, accessOption.MatchString),
	}
	ch.record(p, is, true)
	return is, nil
}

// mayLogStatements reports whether the format isn't ROW, and isn't known to be the operator's.
func (db *connections) mayLogStatements(f facts) bool {
	is, _ := db.choices.last(f.process)
	return f.set["binlog_format"] != "ROW" && !is.format
}

// formatProblems don't warn: a server that was just upgraded is as safe as it was before.
func (db *connections) formatProblems(f facts) []dbstate.Problem {
	if !db.mayLogStatements(f) {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.BeingFixed, Fixable: true,
		Text: "binlog_format is " + f.set["binlog_format"] + "; solevip sets it to ROW, unless an option file sets it",
	}}
}

// needsRowFormat reports whether solevip has to set the format. SET GLOBAL hides where a value came
// from, so the files are read, too. If that fails, only the server's default is replaced.
func (c *session) needsRowFormat(ctx context.Context, f facts) (bool, error) {
	if !c.db.mayLogStatements(f) {
		return false, nil
	}
	row, err := c.Row(ctx, `SELECT global_value_origin AS origin FROM information_schema.system_variables
		WHERE variable_name = 'BINLOG_FORMAT'`)
	if err != nil {
		return false, err
	}
	is, unread := c.db.choices.read(ctx, f.process)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if from := row["origin"]; from == "CONFIG" || from == "COMMAND-LINE" || from == "SQL" && unread != nil {
		is.format = true
		c.db.choices.record(f.process, is, unread == nil)
	}
	return !is.format, nil
}

// setRowFormat changes the format for new sessions. A server that takes writes or replicates keeps
// its sessions. Any other has just started, so its network clients are disconnected before they can
// write. Those on the socket may be the package's start scripts.
func (c *session) setRowFormat(ctx context.Context, f facts) error {
	if needed, err := c.needsRowFormat(ctx, f); !needed {
		return err
	}
	if err := c.AddStatement(ctx, "init_slave", keepFormat); err != nil {
		return err
	}
	if err := c.Exec(ctx, "SET GLOBAL binlog_format = ROW"); err != nil || f.writable() || f.replica != nil {
		return err
	}
	f, err := c.facts(ctx)
	clients := c.clients(f)
	for _, t := range f.threads {
		isNamed := t["user"] != "unauthenticated user" // it may be a member
		if isNamed && t["host"] != "localhost" && slices.Contains(clients, t["id"]) {
			err = errors.Join(err, c.Kill(ctx, t["id"]))
		}
	}
	return err
}

// formatSteps show the change in the plan of db init. A server that is rebuilt gets it when it follows.
func (in *installer) formatSteps(ctx context.Context, c *session, p Plan, f facts) ([]database.Step, error) {
	if needed, err := c.needsRowFormat(ctx, f); !needed || p.Replaced {
		return nil, err
	}
	set := func(ctx context.Context) error {
		return in.db.withFacts(ctx, func(c *session, f facts) error { return c.setRowFormat(ctx, f) })
	}
	return []database.Step{{Text: "SET GLOBAL binlog_format = ROW, now and after each start", Do: set}}, nil
}

// While a session that logs statements has a temporary table, the applier can't change back from
// rows to statements. It then leaves gaps in its log despite [keepFormat].

// mayLeaveGaps reports whether the applier is in that state.
func (f facts) mayLeaveGaps() bool {
	return strings.Contains(f.set["init_slave"], keepFormat) && f.count("slave_open_temp_tables") > 0
}

// logLastApplied fills such a gap at the end of a new primary's log with an empty transaction.
// Otherwise the other members, which have that GTID, would seem to be ahead.
func (db *connections) logLastApplied(ctx context.Context, f facts) error {
	if f.replica == nil || f.writable() || f.set["rpl_semi_sync_master_enabled"] == "ON" ||
		!strings.Contains(f.set["init_slave"], keepFormat) || f.count("com_create_temporary_table") == 0 {
		return nil
	}
	logged, err1 := parsePosition(f.set["gtid_binlog_pos"])
	applied, err2 := parsePosition(f.set["gtid_slave_pos"])
	err := errors.Join(err1, err2)
	for _, last := range applied {
		precedes := func(g gtid) bool {
			return g.domain == last.domain && g.server == last.server && g.number < last.number
		}
		if err != nil || fmt.Sprint(last.server) == f.set["server_id"] || !slices.ContainsFunc(logged, precedes) {
			continue
		}
		err = db.withSession(ctx, func(c *session) error {
			as := fmt.Sprintf("SET SESSION gtid_domain_id = %d, server_id = %d, gtid_seq_no = %d",
				last.domain, last.server, last.number)
			c.Discard()
			return c.Do(ctx, as, emptyStatement)
		})
	}
	return err
}
