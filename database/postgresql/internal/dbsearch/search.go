// Package dbsearch logs in to each database of a server, with the libraries that its settings and
// those of the roles preload. It reports a login that fails, and the libraries and collations that a
// database uses and this node lacks. It changes nothing, and reads no table's rows.
package dbsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

const (
	// CREATE EXTENSION is replayed without its library, and nothing shows that cheaply. So the search
	// is repeated, and less often on the primary, where that statement would fail.
	standbyEvery, primaryEvery = 14 * time.Second, time.Minute
	// A slow search waits longer, so that it takes at most one part in restFactor of the time.
	restFactor = 200
	// With log_connections, which no session can turn off, each login adds loggedPause to the interval.
	loggedPause = 10 * time.Second
	// A visit that has found something is repeated at this interval, whatever the others take.
	recheckEvery = 9 * time.Second
)

// Server is what a search needs of one.
type Server struct {
	// Catalog runs queries as a superuser.
	Catalog *pgsql.Pool
	// Login opens a session that logs nothing, with more settings.
	Login   func(ctx context.Context, database string, settings map[string]string) (*pgsql.Session, error)
	Major   int
	Standby bool
	// Run changes when the server restarts.
	Run string
}

// Search remembers the results for one server. The zero value is ready.
type Search struct {
	run     string
	results map[target]*result
}

// target is one login. Its settings are the lines of pg_db_role_setting that load libraries, as a JSON
// array. Any role may set its local_preload_libraries, so a line may contain any separator.
type target struct{ database, role, settings string }

type result struct {
	at    time.Time // of the last attempt
	took  time.Duration
	done  bool // found is known
	found []dbstate.Finding
	// failures counts the attempts in a row that the server has refused.
	failures int
	misses   int   // attempts without a verdict since the last search, as after a timeout or a crash
	err      error // why the last attempt has no result
}

// targetsQuery lists the databases, and the roles with settings of their own. A later line overrides
// an earlier one. An invalid database is what an interrupted DROP DATABASE has left.
const targetsQuery = `WITH s AS (SELECT setdatabase, setrole, line FROM pg_db_role_setting, unnest(setconfig) AS line
		WHERE line ~ '^((session|local)_preload_libraries|dynamic_library_path)='),
	d AS (SELECT oid, datname, datistemplate FROM pg_database WHERE datallowconn AND datconnlimit <> -2),
	t AS (SELECT oid AS db, 0::oid AS role FROM d UNION SELECT d.oid, setrole FROM s, d, pg_roles AS r
		WHERE r.oid = setrole AND rolcanlogin
			AND (d.oid = setdatabase OR setdatabase = 0 AND datname = current_database()))
	SELECT datname, datistemplate, CASE WHEN role <> 0 THEN pg_get_userbyid(role) END AS role,
		(SELECT json_agg(line ORDER BY setrole <> 0, setdatabase <> 0, line) FROM s
			WHERE setdatabase IN (0, db) AND setrole IN (0, role)) AS settings
	FROM t JOIN d ON d.oid = db ORDER BY 1, 3 NULLS FIRST;
SELECT current_setting('log_connections') !~* '^(|off|false|no|0)$' AS logged`

// Run makes the visits that are due, for [rehearsal.SurveyTime], and returns all present findings. On
// a replica it fails until every database has been searched once; the next call goes on from there.
func (s *Search) Run(ctx context.Context, server Server, clients []dbstate.Client) ([]dbstate.Finding, error) {
	all, err := server.Catalog.All(ctx, targetsQuery)
	if err != nil {
		return nil, err
	}
	targets := s.setTargets(server.Run, all[0], clients)
	began := time.Now()
	for _, t := range s.listDue(targets, server.Standby, all[1][0]["logged"] == "t") {
		if time.Since(began) >= rehearsal.SurveyTime || ctx.Err() != nil {
			break
		}
		r := s.results[t]
		if r.visit(ctx, server, t); kept.Full(r.err) { // the server would log each further attempt
			break
		}
	}
	var found []dbstate.Finding
	for _, t := range targets {
		r := s.results[t]
		if !r.done && server.Standby {
			return nil, fmt.Errorf("the database %s is not searched yet: %w", t.database, cmp.Or(r.err, errQueued))
		}
		found = append(found, r.found...)
	}
	return found, ctx.Err()
}

// setTargets forgets the results that no longer apply. A session in a template would delay CREATE
// DATABASE, so a template is searched only if a client uses it.
func (s *Search) setTargets(run string, rows []pgsql.Row, clients []dbstate.Client) (targets []target) {
	if run != s.run {
		s.run, s.results = run, nil
	}
	results, seen := map[target]*result{}, map[target]bool{}
	for _, r := range rows {
		t := target{r["datname"], r["role"], r["settings"]}
		isUsed := r["datistemplate"] != "t" ||
			slices.ContainsFunc(clients, func(c dbstate.Client) bool { return c.Database == t.database })
		if same := (target{t.database, "", t.settings}); isUsed && !seen[same] {
			seen[same], results[t], targets = true, cmp.Or(s.results[t], &result{}), append(targets, t)
		}
	}
	s.results = results
	return targets
}

// listDue returns the visits that are due, those that have waited longest first.
func (s *Search) listDue(targets []target, standby, logged bool) []target {
	var took time.Duration
	for r := range maps.Values(s.results) {
		took += r.took
	}
	every := primaryEvery
	if standby {
		every = standbyEvery
	}
	every = max(every, min(restFactor*took, rehearsal.Rarely))
	if logged {
		every = max(every, time.Duration(len(targets))*loggedPause)
	}
	due := slices.DeleteFunc(slices.Clone(targets), func(t target) bool {
		r := s.results[t]
		return time.Since(r.at) < r.pause(every)
	})
	slices.SortStableFunc(due, func(a, b target) int { return s.results[a].at.Compare(s.results[b].at) })
	return due
}

// pause returns the time between two visits. Refusals back off, because the server logs most of them.
func (r *result) pause(every time.Duration) time.Duration {
	switch {
	case r.failures == 1 || !r.done:
		return 0
	case r.failures > 0:
		return min(time.Duration(r.failures-1)*recheckEvery, primaryEvery)
	case len(r.found) > 0:
		return min(every, max(recheckEvery, restFactor*r.took))
	}
	return every
}

func (t target) parseSettings() map[string]string {
	var lines []string
	_ = json.Unmarshal([]byte(t.settings), &lines) // it is empty without settings
	settings := map[string]string{}
	for _, line := range lines {
		if name, value, is := strings.Cut(line, "="); is {
			settings[name] = value
		}
	}
	return settings
}
