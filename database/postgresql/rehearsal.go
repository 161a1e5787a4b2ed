package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/clientauth"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/dbsearch"
	"github.com/solevip/solevip/database/postgresql/internal/endcommand"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

// rehearser tries out what a promotion and the clients will use. Mistakes in the configuration files
// are found by each check.
type rehearser struct {
	pg    *instance
	conns *connections

	configuration, endCommand rehearsal.Survey
	databases                 dbsearch.Search
	rules                     clientauth.Checker
}

func newRehearser(pg *instance, conns *connections) *rehearser {
	r := &rehearser{pg: pg, conns: conns}
	r.rules = clientauth.Checker{Data: pg.data(), Server: conns.checks, Login: r.logInToPostgres}
	return r
}

// endCommandEvery is how often the programs of a recovery_end_command are looked up.
const endCommandEvery = 14 * time.Second

const overviewQuery = `SELECT pg_is_in_recovery() AS standby, concat(pg_postmaster_start_time(), pg_conf_load_time(), rolsuper) AS basis
	FROM pg_roles WHERE rolname = current_user;
SELECT oid, spcname AS name FROM pg_tablespace WHERE oid >= 16384`

func (r *rehearser) Rehearse(ctx context.Context, clients []dbstate.Client) ([]dbstate.Finding, error) {
	all, err := r.conns.checks.All(ctx, overviewQuery)
	if err != nil || len(all[0]) == 0 {
		return nil, cmp.Or(err, errors.New("solevip's role no longer exists"))
	}
	server := all[0][0]
	standby := server["standby"] == "t"
	// ALTER SYSTEM opens both files for writing. A promotion replaces the note, and removes the signal.
	found := rehearsal.Files(r.pg.o.Data, []string{datadir.SettingsFile, datadir.SettingsFile + ".tmp"}, datadir.NoteFile, datadir.StandbyFile)
	for _, space := range all[1] { // its disk may not be mounted
		link := r.pg.data().Path("pg_tblspc/" + space["oid"])
		dir, dropped := os.Readlink(link)
		if files, err := r.pg.data().Owner().ReadDir(link); dropped == nil && (err != nil || !slices.ContainsFunc(files, isVersionDir)) {
			found = append(found, rehearsal.Lacks(problem.DataUnreadable, "tablespace "+space["name"],
				"the files of the tablespace "+space["name"]+" can't be read in "+dir, "mount its disk, and restart the server; or rebuild that replica"))
		}
	}
	steps, err := r.configuration.Get(server["basis"], rehearsal.Rarely, func() ([]dbstate.Finding, error) {
		return r.configure(ctx)
	})
	if err != nil || len(steps) > 0 { // a role that may not ALTER SYSTEM may not read the files either
		return slices.Concat(steps, found), err
	}
	steps, err1 := r.findObstacles(ctx, standby)
	refused, err2 := r.checkRules(ctx, standby, clients)
	missing, err3 := r.databases.Run(ctx, dbsearch.Server{
		Catalog: r.conns.checks, Login: r.logIn, Standby: standby,
		Major: r.pg.data().Major(), Run: fmt.Sprint(r.pg.postmaster()),
	}, clients)
	return slices.Concat(steps, found, refused, missing, rehearsal.Routes(clients)), cmp.Or(err1, err2, err3)
}

func (r *rehearser) checkRules(ctx context.Context, standby bool, clients []dbstate.Client) ([]dbstate.Finding, error) {
	if standby {
		return r.rules.Check(ctx, clients)
	}
	return nil, r.rules.Describe(ctx, clients)
}

func isVersionDir(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "PG_") }

// invalidChange passes all of the server's checks of permission, and then fails on its value. A valid
// ALTER SYSTEM would rewrite the file, and could undo an edit that a step or an operator makes meanwhile.
const invalidChange, errInvalidValue = "ALTER SYSTEM SET default_transaction_read_only = 'solevip rehearsal'", "22023"

// configure uses the kept connection, as a promotion does: a full server may give no other.
func (r *rehearser) configure(ctx context.Context) ([]dbstate.Finding, error) {
	c, err := r.conns.take(ctx, r.conns.checks)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_ = c.Do(ctx, "SET log_min_messages = fatal") // if that is refused, the server only logs the expected error
	err = c.Do(ctx, invalidChange)
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTime)
	defer cancel()
	_ = c.Do(last, "RESET log_min_messages")
	switch refused, _ := errors.AsType[*pgconn.PgError](err); {
	case pgsql.HasCode(err, errInvalidValue):
		return nil, nil
	case pgsql.HasCode(err, "0A000"): // feature_not_supported
		return []dbstate.Finding{rehearsal.Step("ALTER SYSTEM is refused, because allow_alter_system is off", allowChanges)}, nil
	case pgsql.HasCode(err, "42501"): // insufficient_privilege
		return []dbstate.Finding{rehearsal.Step("ALTER SYSTEM is refused: "+refused.Message, r.makeSuperuser())}, nil
	}
	return nil, err
}

const allowChanges = "set allow_alter_system = on in the server's configuration file, and reload the server"

// obstaclesQuery finds what would refuse or override the other statements of a promotion. That reloads
// the files, so their values count. It resets default_transaction_read_only in postgresql.auto.conf.
const obstaclesQuery = `SELECT f FROM unnest('{pg_promote, pg_reload_conf, pg_wal_replay_resume}'::regproc[]) AS f
	WHERE NOT has_function_privilege(f, 'EXECUTE');
SELECT name FROM pg_settings WHERE source = 'command line' AND name IN ('primary_conninfo', 'synchronous_standby_names');
SELECT DISTINCT ON (1) lower(name) AS name, sourcefile AS file, setting ~* '^(on|t|y|1)' AS set FROM pg_file_settings
	WHERE lower(name) = 'allow_alter_system' OR lower(name) = 'default_transaction_read_only' AND sourcefile NOT LIKE '%.auto.conf'
	ORDER BY 1, seqno DESC`

func (r *rehearser) findObstacles(ctx context.Context, standby bool) (found []dbstate.Finding, _ error) {
	query := obstaclesQuery
	if standby {
		query += "; " + endcommand.Query
	}
	all, err := r.conns.checks.All(ctx, query)
	if err != nil {
		return nil, err
	}
	for _, row := range all[0] {
		found = append(found, rehearsal.Step("solevip's role may not call "+row["f"], r.makeSuperuser()))
	}
	for _, row := range all[1] {
		found = append(found, rehearsal.Step(row["name"]+" is set on the server's command line, which overrides ALTER SYSTEM",
			"remove that option, and restart the server"))
	}
	for _, row := range all[2] {
		switch name, on := row["name"], row["set"] == "t"; {
		case name == "allow_alter_system" && !on:
			found = append(found, rehearsal.Step(name+" is off in "+row["file"]+", and the next reload applies that", allowChanges))
		case name != "allow_alter_system" && on:
			found = append(found, rehearsal.Lacks(problem.StaysReadOnly, "writes",
				name+" is on in "+row["file"]+", so clients can't write after a promotion", "remove that line, and reload the server"))
		}
	}
	if !standby || all[3][0]["command"] == "" {
		return found, nil
	}
	steps, err := r.checkEndCommand(ctx, all[3][0]["command"])
	return append(found, steps...), err
}

// checkEndCommand has a session of its own, because a program's directory may hang.
func (r *rehearser) checkEndCommand(ctx context.Context, command string) ([]dbstate.Finding, error) {
	return r.endCommand.Get(command, endCommandEvery, func() ([]dbstate.Finding, error) {
		c, err := r.logInToPostgres(ctx)
		if err != nil {
			return nil, err
		}
		defer c.Drop()
		return endcommand.Check(ctx, c, command, r.pg.data().Major())
	})
}

func (r *rehearser) makeSuperuser() string {
	return "on the primary: ALTER ROLE " + pgsql.Ident(r.pg.o.User) + " SUPERUSER"
}

func (r *rehearser) logInToPostgres(ctx context.Context) (*pgsql.Session, error) {
	return r.logIn(ctx, "postgres", nil)
}

// logIn opens a session that logs nothing, and overrides the database's settings that could end it.
// It fires no login trigger, since those may write.
func (r *rehearser) logIn(ctx context.Context, name string, settings map[string]string) (*pgsql.Session, error) {
	return r.pg.endpoint().Dial(ctx, name, func(ctx context.Context, config *pgconn.Config) (*kept.Conn, error) {
		all := map[string]string{"log_min_messages": "panic", "exit_on_error": "off", "jit": "off"}
		if r.pg.data().Major() >= 14 {
			all["idle_session_timeout"] = "0"
		}
		if r.pg.data().Major() >= 17 {
			all["event_triggers"], all["transaction_timeout"] = "off", "0"
		}
		maps.Copy(all, config.RuntimeParams)
		maps.Copy(all, settings)
		config.RuntimeParams = all
		return kept.Ordinary(ctx, config)
	})
}
