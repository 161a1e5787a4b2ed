package dbsearch

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// visitTime is long enough for a slow login, and ends within the rehearsal's own limit.
	visitTime = 15 * time.Second
	// maxMisses is how many visits in a row may end without a verdict before a pass no longer counts.
	maxMisses = 3
)

var (
	errQueued  = errors.New("other databases come first")
	errTooSlow = errors.New("the login or the search took too long")
)

// visit keeps the last result while the server is full, and for a few times if it is busy. A refusal
// counts only the second time, because the database may just have been dropped.
func (r *result) visit(ctx context.Context, server Server, t target) {
	ctx, cancel := context.WithTimeoutCause(ctx, visitTime, errTooSlow)
	defer cancel()
	began := time.Now()
	var found []dbstate.Finding
	c, err := server.Login(ctx, t.database, t.parseSettings())
	loggedIn := err == nil
	if loggedIn {
		if t.role == "" {
			found, err = searchDatabase(ctx, c, t.database, server.Major)
		}
		c.Drop()
	}
	r.at, r.err = time.Now(), err
	if took := time.Since(began); err == nil && (r.took == 0 || took < r.took) { // load doesn't count
		r.took = took
	}
	switch refused := findLastingError(err); {
	case err == nil:
		r.done, r.found, r.failures, r.misses = true, found, 0, 0
	case refused != nil:
		if r.failures++; r.failures > 1 {
			r.done, r.found = true, describeRefusal(t, refused, loggedIn, server.Standby)
		}
	case server.Standby && len(r.found) == 0 && !kept.Full(err):
		if r.misses++; r.misses > maxMisses {
			r.done = false
		}
	}
}

// findLastingError returns the server's error, unless a limit, a lock or a conflict with the replay
// has caused it.
func findLastingError(err error) *pgconn.PgError {
	e, is := errors.AsType[*pgconn.PgError](err)
	if !is || kept.Fault(e) == "" || slices.Contains([]string{"55P03", "40001", "40P01"}, e.Code) {
		return nil
	}
	return e
}

// describeRefusal tells a fault that every client meets from one that only keeps solevip out. The
// primary doesn't report the latter, because its finding would make the replica's count as a pass.
func describeRefusal(t target, refused *pgconn.PgError, loggedIn, standby bool) []dbstate.Finding {
	who, remedy := "logins to the database "+t.database, "see that server's log"
	if t.role != "" {
		who = "logins of the role " + t.role
	}
	isOwn := loggedIn || kept.Rejection(refused) != nil && kept.Lacks(refused) == 0
	switch {
	case isOwn && !standby:
		return nil
	case isOwn:
		if !loggedIn {
			remedy = "let solevip's role log in to every database over the socket, in pg_hba.conf"
		}
		return lacks(problem.DataUnreadable, "search of "+t.database,
			"solevip can't rehearse the database "+t.database+": "+refused.Message, remedy)
	case settings.LacksLocale(refused):
		remedy = "install the database's locale on that node, and restart the server"
	case refused.File == "dfmgr.c":
		remedy = "install that library on that node"
	}
	return lacks(problem.ClientRefused, who, who+" fail: "+refused.Message, remedy)
}

func lacks(code problem.Code, needs, text, remedy string) []dbstate.Finding {
	return []dbstate.Finding{rehearsal.Lacks(code, needs, printable.Line(text), remedy)}
}

// librariesQuery lists the missing libraries of the functions that were added to a database. It loads
// none, because a library's own code could crash the server. A name without a directory is searched
// along dynamic_library_path, and since version 18 so is $libdir/NAME.
const librariesQuery = `SELECT probin FROM (
		SELECT DISTINCT probin FROM pg_proc WHERE oid >= 16384 AND probin <> '') AS f,
	LATERAL (SELECT CASE WHEN %t THEN regexp_replace(probin, '^\$libdir/(?=[^/]*$)', '') ELSE probin END) AS n (name)
	WHERE NOT EXISTS (SELECT FROM unnest(string_to_array(current_setting('dynamic_library_path') || ':', ':')) AS dir,
		unnest('{"", .so}'::text[]) AS suffix,
		replace(CASE WHEN name ~ '/' OR dir = '' THEN name ELSE dir || '/' || name END || suffix, '$libdir',
			(SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR')) AS path
		WHERE CASE WHEN NOT (pg_stat_file(path, true)).isdir THEN pg_read_binary_file(path, 0, 1, true) IS NOT NULL END)
	ORDER BY 1`

// usesQuery makes a statement for each collation that something uses, and each text search dictionary
// that was added and reads a small file. Both depend on files outside the data.
const usesQuery = `SELECT 'collation ' || oid::regcollation AS what,
		format('SELECT ''a'' < ''b'' COLLATE %s', oid::regcollation) AS trial
	FROM pg_collation WHERE collprovider IN ('c', 'i')
		AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
UNION ALL SELECT 'text search dictionary ' || d.oid::regdictionary, format('SELECT ts_lexize(%s, ''a'')', d.oid)
	FROM pg_ts_dict AS d JOIN pg_ts_template AS t ON t.oid = dicttemplate
	WHERE d.oid >= 16384 AND t.oid < 16384 AND tmplname IN ('simple', 'synonym', 'snowball')
ORDER BY 1`

func searchDatabase(ctx context.Context, c pgsql.Querier, name string, major int) (found []dbstate.Finding, _ error) {
	all, err := c.All(ctx, "SET lock_timeout = 1; "+fmt.Sprintf(librariesQuery, major >= 18)+"; "+usesQuery)
	if err != nil {
		return nil, err
	}
	for _, r := range all[1] {
		found = append(found, lacks(problem.DataUnreadable, "library "+path.Base(r["probin"]),
			"functions in the database "+name+" need the library "+r["probin"]+", which is missing",
			"install the extension's package on that node")...)
	}
	for _, r := range all[2] {
		err := c.Do(ctx, r["trial"])
		if refused := findLastingError(err); refused != nil && refused.Code != errDropped {
			found = append(found, lacks(problem.DataUnreadable, r["what"],
				"the database "+name+" can't use the "+r["what"]+": "+refused.Message,
				"install that locale or file on that node")...)
		} else if err != nil && refused == nil {
			return nil, err
		}
	}
	return found, nil
}

// errDropped is the SQLSTATE undefined_object.
const errDropped = "42704"
