package mysqljobs

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// findSchemaTools finds the online schema changes that are throttled or paused, and so run no
// statement. It searches only the databases that sessions use, because a server may have thousands.
func findSchemaTools(ctx context.Context, s Server, clients []Client, programs map[string]string) (out []dbstate.Job) {
	unnamed := slices.DeleteFunc(slices.Clone(clients), func(c Client) bool {
		return c.Database == "" || programs[c.ID] != ""
	})
	var databases []string
	for _, c := range unnamed {
		databases = append(databases, c.Database)
	}
	slices.Sort(databases)
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	for _, database := range slices.Compact(databases) {
		tables := listWorkTables(ctx, s, database)
		if hasGhostHeartbeat(ctx, s, database, tables) {
			out = append(out, ghOst)
		}
		if c, found := findTriggersOwner(ctx, s, database, tables, unnamed); found {
			job := ptOSC
			job.Session = c.Name
			out = append(out, job)
		}
	}
	return out
}

// searchTime limits that search. What it can't read in time, as behind a lock, counts as no evidence.
const searchTime = 2 * time.Second

// listWorkTables lists the tables whose names begin with an underscore, as both tools name theirs.
// It opens none.
func listWorkTables(ctx context.Context, s Server, database string) (names []string) {
	rows, _ := s.Rows(ctx, `SELECT table_name AS name FROM information_schema.tables
		WHERE table_schema = ? AND LEFT(table_name, 1) = '_'`, database)
	for _, r := range rows {
		names = append(names, r["name"])
	}
	return names
}

// hasGhostHeartbeat reports whether gh-ost has written to its changelog table within ten seconds. By
// default it does so ten times a second, also while its cut-over is postponed. A replica only shows
// the primary's heartbeat.
func hasGhostHeartbeat(ctx context.Context, s Server, database string, tables []string) bool {
	return slices.ContainsFunc(tables, func(table string) bool {
		if !strings.HasSuffix(table, "_ghc") {
			return false
		}
		rows, _ := s.Rows(ctx, "SELECT 1 FROM "+quoteName(database)+"."+quoteName(table)+
			" WHERE hint = 'heartbeat' AND last_update > NOW() - INTERVAL 10 SECOND AND @@global.read_only = 0")
		return len(rows) > 0
	})
}

// setUpTime is how long pt-online-schema-change may take from its login to its triggers.
const setUpTime = 10 * time.Second

// findTriggersOwner finds a session of the pt-online-schema-change that has created triggers. The tool
// opens a second connection just before that, and leaves it idle until the end.
func findTriggersOwner(ctx context.Context, s Server, database string, tables []string, of []Client) (Client, bool) {
	if !slices.ContainsFunc(tables, func(table string) bool { return strings.HasSuffix(table, "_new") }) {
		return Client{}, false
	}
	triggers, _ := s.Rows(ctx, `SELECT definer, TIMESTAMPDIFF(SECOND, created, NOW()) AS age
		FROM information_schema.triggers WHERE event_object_schema = ? AND LEFT(trigger_name, 7) = 'pt_osc_'`, database)
	for _, trigger := range triggers {
		seconds, _ := strconv.Atoi(trigger["age"])
		for _, c := range of {
			lead := c.Since - time.Duration(seconds)*time.Second // both are rounded, and not read at one moment
			isDefiner := c.Database == database && strings.HasPrefix(trigger["definer"], c.Account+"@")
			if isDefiner && c.Command == "Sleep" && lead >= -time.Second && lead <= setUpTime {
				return c, true
			}
		}
	}
	return Client{}, false
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
