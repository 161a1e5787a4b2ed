package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

// rehearser tries out what a promotion and the clients will use. Mistakes in the configuration files
// are found by each check.
type rehearser struct {
	pg    *instance
	conns *connections

	configuration, libraries rehearsal.Survey
	lacking                  map[string][]pgsql.Row // the missing libraries of each database
	next                     int                    // the database to search next
}

// CREATE EXTENSION is replayed without its library, and nothing shows that cheaply. So the databases
// are searched regularly, and less often on the primary, where that statement would fail.
const librariesEvery, primaryLibrariesEvery = 14 * time.Second, time.Minute

const overviewQuery = `SELECT pg_is_in_recovery() AS standby, concat(pg_postmaster_start_time(), pg_conf_load_time(), rolsuper) AS basis
	FROM pg_roles WHERE rolname = current_user;
SELECT oid, spcname AS name FROM pg_tablespace WHERE oid >= 16384;
SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1`

func (r *rehearser) Rehearse(ctx context.Context, _ []dbstate.Client) ([]dbstate.Finding, error) {
	all, err := r.query(ctx, overviewQuery)
	if err != nil || len(all[0]) == 0 {
		return nil, cmp.Or(err, errors.New("solevip's role no longer exists"))
	}
	server, every := all[0][0], primaryLibrariesEvery
	if server["standby"] == "t" {
		every = librariesEvery
	}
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
	steps, err1 := r.configuration.Get(server["basis"], rehearsal.Rarely, func() ([]dbstate.Finding, error) { return r.configure(ctx) })
	if err1 == nil && len(steps) == 0 { // a role that may not ALTER SYSTEM may not read the files either
		steps, err1 = r.findObstacles(ctx)
	}
	missing, err2 := r.libraries.Get(fmt.Sprint(r.pg.postmaster()), every, func() ([]dbstate.Finding, error) { return r.findLibraries(ctx, all[2]), ctx.Err() })
	return slices.Concat(steps, found, missing), cmp.Or(err1, err2)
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

func (r *rehearser) findObstacles(ctx context.Context) (found []dbstate.Finding, _ error) {
	all, err := r.query(ctx, obstaclesQuery)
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
	return found, nil
}

func (r *rehearser) query(ctx context.Context, queries string) (all [][]pgsql.Row, err error) {
	err = r.conns.using(ctx, r.conns.checks, func(c *session) error {
		all, err = c.All(ctx, queries)
		return err
	})
	return all, err
}

func (r *rehearser) makeSuperuser() string {
	return "on the primary: ALTER ROLE " + pgsql.Ident(r.pg.o.User) + " SUPERUSER"
}

// librariesQuery lists the missing libraries of the functions that were added to a database. It loads
// none, because a library's own code could crash the server.
const librariesQuery = `SET lock_timeout = 1; SELECT DISTINCT path FROM pg_proc, (SELECT setting AS dir FROM pg_config WHERE name = 'PKGLIBDIR') AS lib,
	LATERAL (SELECT CASE WHEN probin LIKE '%/%' THEN replace(probin, '$libdir', dir)
		WHEN current_setting('dynamic_library_path') = '$libdir' THEN dir || '/' || probin END AS path) AS file
	WHERE oid >= 16384 AND path LIKE '/%' AND (pg_stat_file(path, true)).size IS NULL AND (pg_stat_file(path || '.so', true)).size IS NULL ORDER BY 1`

// findLibraries goes on where it ran out of time. A database that is locked, or refuses the login,
// keeps its last result.
func (r *rehearser) findLibraries(ctx context.Context, databases []pgsql.Row) (found []dbstate.Finding) {
	ctx, cancel := context.WithTimeout(ctx, rehearsal.SurveyTime)
	defer cancel()
	lacking := map[string][]pgsql.Row{}
	for _, db := range databases {
		lacking[db["datname"]] = r.lacking[db["datname"]]
	}
	for i := 0; i < len(databases) && ctx.Err() == nil; i, r.next = i+1, r.next+1 {
		name := databases[r.next%len(databases)]["datname"]
		if c, err := r.pg.endpoint().Dial(ctx, name, r.withoutTriggers); err == nil {
			if all, err := c.All(ctx, librariesQuery); err == nil {
				lacking[name] = all[len(all)-1]
			}
			c.Drop()
		}
	}
	r.lacking = lacking
	for _, db := range databases {
		for _, row := range lacking[db["datname"]] {
			found = append(found, rehearsal.Lacks(problem.DataUnreadable, "library "+path.Base(row["path"]),
				"functions in the database "+db["datname"]+" need the library "+row["path"]+", which is missing",
				"install the extension's package on that node"))
		}
	}
	return found
}

// withoutTriggers logs in without firing the login triggers of version 17 and later, which may write.
func (r *rehearser) withoutTriggers(ctx context.Context, config *pgconn.Config) (*kept.Conn, error) {
	if r.pg.data().Major() >= 17 {
		config.RuntimeParams = maps.Clone(config.RuntimeParams)
		config.RuntimeParams["event_triggers"] = "off"
	}
	return kept.Ordinary(ctx, config)
}
