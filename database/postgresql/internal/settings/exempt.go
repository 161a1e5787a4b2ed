package settings

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/internal/problem"
)

const exemptQuery = `SELECT clock_timestamp() AS now;
SELECT setrole, setdatabase, concat_ws(' in ', 'role ' || quote_ident(rolname), 'database ' || quote_ident(datname)) AS who,
	'ALTER ' || CASE WHEN setrole = 0 AND setdatabase = 0 THEN 'ROLE ALL' WHEN rolname IS NULL THEN 'DATABASE ' || quote_ident(datname) ELSE 'ROLE ' || quote_ident(rolname) || coalesce(' IN DATABASE ' || quote_ident(datname), '') END
		|| ' RESET synchronous_commit' AS remedy, lower(split_part(one, '=', 2)) AS value
	FROM pg_db_role_setting CROSS JOIN unnest(setconfig) AS one LEFT JOIN pg_roles AS r ON r.oid = setrole LEFT JOIN pg_database AS d ON d.oid = setdatabase
	WHERE one ~* '^synchronous_commit=' ORDER BY who`

// exemption is a setting of a role or a database with which its commits don't wait for the standby.
// A session gets it at login, and keeps it after the setting is removed.
type exemption struct {
	role, database string // their OIDs; 0 stands for all
	who            string
}

// problem describes the exemption. A role or a database has waived only its own durability, so the
// standby stays. ALTER ROLE ALL waives everybody's, and counts like the server's setting.
func (e exemption) problem(f replstate.Facts, text, remedy string) dbstate.Problem {
	p := dbstate.Problem{Code: problem.DurabilityWaived, Text: text, Remedy: remedy, Warns: !f.Standby()}
	if e.role == "0" && e.database == "0" {
		p.Code, p.Breaks, p.Warns = problem.CommitsDontWait, !f.Standby(), true
	} else {
		p.Remedy = "unless that is intended: " + remedy
	}
	return p
}

// ExemptsAllRoles reports whether ALTER ROLE ALL has made commits asynchronous.
func ExemptsAllRoles(ctx context.Context, c pgsql.Querier) (bool, error) {
	all, err := c.All(ctx, exemptQuery)
	return err == nil && slices.ContainsFunc(all[1], func(r pgsql.Row) bool {
		return r["setrole"] == "0" && r["setdatabase"] == "0" && !slices.Contains(replstate.SyncLevels, r["value"])
	}), err
}

// period bounds the time in which an exemption was in force, by the server's clock. The field to is
// "" while it still is.
type period struct{ from, to string }

// Exemptions remembers the exemptions that sessions may still have. The zero value is ready.
type Exemptions struct {
	mu       sync.Mutex
	lastRead string // when they were read last
	all      map[exemption]period
}

// update records which exemptions are in force now, and returns the former ones.
func (e *Exemptions) update(now string, set []exemption) map[exemption]period {
	e.mu.Lock()
	defer e.mu.Unlock()
	former := map[exemption]period{}
	for one, p := range e.all {
		if !slices.Contains(set, one) {
			former[one] = period{p.from, cmp.Or(p.to, now)}
		}
	}
	all := maps.Clone(former)
	for _, one := range set {
		all[one] = period{from: cmp.Or(e.all[one].from, e.lastRead, "-infinity")}
	}
	e.all, e.lastRead = all, now
	return former
}

func (e *Exemptions) forget(one exemption) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.all, one)
}

// Problems reports the roles, databases and sessions whose commits don't wait for the standby,
// whatever the server's own setting is.
func (e *Exemptions) Problems(ctx context.Context, c pgsql.Querier, f replstate.Facts) (out []dbstate.Problem, err error) {
	all, err := c.All(ctx, exemptQuery)
	if err != nil {
		return nil, err
	}
	var set []exemption
	for _, r := range all[1] {
		if !slices.Contains(replstate.SyncLevels, r["value"]) {
			one := exemption{r["setrole"], r["setdatabase"], cmp.Or(r["who"], "all roles")}
			p := one.problem(f, "commits of "+one.who+" don't wait for the synchronous standby, so a failover "+
				"can lose the last of them: synchronous_commit is "+r["value"], r["remedy"])
			p.Fixable = p.Breaks
			set, out = append(set, one), append(out, p)
		}
	}
	for one, p := range e.update(all[0][0]["now"], set) {
		sessions := fmt.Sprintf(`FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name NOT IN ('solevip', '%s') AND usename <> '%s'`+
			` AND %s IN (0, usesysid) AND %s IN (0, datid) AND backend_start BETWEEN '%s' AND '%s'`, pgsql.HeartbeatSession, role.Name, one.role, one.database, p.from, p.to)
		r, err := c.Row(ctx, "SELECT count(*) AS n, string_agg(pid::text, ',') AS pids "+sessions)
		switch {
		case err != nil:
			return out, err
		case r["n"] == "0":
			e.forget(one)
		default:
			text := fmt.Sprintf("%s sessions of %s still have the previous synchronous_commit, "+
				"and don't wait for the synchronous standby", r["n"], one.who)
			out = append(out, one.problem(f, text, "SELECT pg_terminate_backend(unnest('{"+r["pids"]+"}'::int[]))"))
		}
	}
	return out, nil
}
