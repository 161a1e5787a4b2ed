package postgresql

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/logins"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// tryLogin logs in as a client does. A rejection says whether it hits every role and database: its
// cause must be common to all, and no client may have logged in since it began.
func (p *probe) tryLogin(ctx context.Context) error {
	err := p.pg.endpoint().TryLogin(ctx)
	rejected, is := errors.AsType[*database.LoginError](err)
	if err == nil {
		p.admissions = logins.Admissions{}
	}
	if !is || kept.Lacks(err) == 0 {
		return err
	}
	l := dbstate.Logins{Result: dbstate.RefusesForGood, Why: rejected.Message}
	const keepFiles = ". Let nothing delete its files in /dev/shm, such as logind's RemoveIPC"
	admits := p.admitsClients(ctx, kept.Lacks(err))
	switch kept.Lacks(err) {
	case kept.SharedMemory:
		if l.Result, l.Remedy = dbstate.RefusesUntilRestart, dbstate.RestartCures+keepFiles; admits {
			l.Remedy = "restart the database server" + keepFiles
		}
	case kept.SharedFile:
		l.Remedy = "restore that file or its permissions, or rebuild this server; it may not start again without the file"
	case kept.Library:
		l.Remedy = "install the library, or remove it from session_preload_libraries and reload the database server"
		if !p.preloadsForAll(ctx, rejected.Message) {
			l.Result = dbstate.LoginFails
		}
	}
	if admits {
		l.Result = min(l.Result, dbstate.MayRefuse)
	}
	rejected.Logins = l
	return err
}

// admissionQuery counts the logins that have worked; PostgreSQL 13 lacks that column. It also finds
// roles and databases with their own list of libraries.
const admissionQuery = `SELECT sum((to_jsonb(d) ->> 'sessions')::numeric) AS sessions,
	EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) s WHERE s ~ '^(session|local)_preload_libraries=') AS own
	FROM pg_stat_database d`

// admitsClients reports whether other logins work, or may, although solevip's fails.
func (p *probe) admitsClients(ctx context.Context, lacks kept.Part) bool {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	var row pgsql.Row
	if c, err := p.conns.takeIdle(ctx, p.conns.polls); err == nil { // there may be no connection left
		row, _ = c.Row(ctx, admissionQuery) // the processes are evidence, too
		c.Close()
	}
	sample := logins.Sample{At: time.Now(), Server: p.pg.kernel().First(), Clients: p.pg.kernel().Clients()}
	sample.Sessions, _ = strconv.ParseInt(row["sessions"], 10, 64)
	return p.admissions.Observe(sample) || lacks == kept.Library && row["own"] == "t"
}

// preloadsForAll reports whether a message names a library of the configuration file. One that is set
// for a role or a database doesn't concern other clients.
func (p *probe) preloadsForAll(ctx context.Context, message string) bool {
	for _, setting := range []string{"session_preload_libraries", "local_preload_libraries"} {
		list, err := p.pg.programs.Setting(ctx, setting)
		for name := range strings.SplitSeq(list, ",") {
			name = strings.TrimPrefix(strings.Trim(name, "\" \n"), "$libdir/")
			if err == nil && name != "" && strings.Contains(message, name) {
				return true
			}
		}
	}
	return false
}
