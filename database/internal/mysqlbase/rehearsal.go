package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlclients"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/internal/problem"
)

// Rehearsal tries out what a promotion and the clients will use. The exported fields are what differs
// between the two servers.
type Rehearsal struct {
	Host *Host
	// Variables are those that a promotion sets, and Privileges what its other statements need.
	Variables, Privileges []string
	Notes                 []string // the files in the data directory that it replaces
	// NoWait turns the rest of a SELECT into a statement that gives up when a table is locked.
	NoWait  string
	Clients *mysqlclients.Rehearsal
	// Kinds selects a name, as schema/table, and a value that is equal for tables that are stored alike.
	Kinds string
	// UnlessUndone continues an SQL condition, so that it is false if a promotion ends the default of
	// read-only transactions.
	UnlessUndone string
	// Keys is the remedy for an encrypted table.
	Keys string

	steps, tables rehearsal.Survey
	skipped       bool // the last survey has met a table that was locked
}

// NewClientRehearsal returns the part of a rehearsal that concerns the clients' logins.
func (h *Host) NewClientRehearsal(dialect mysqlclients.Dialect) *mysqlclients.Rehearsal {
	return &mysqlclients.Rehearsal{
		Dialect: dialect, OffersTLS: h.kind.OffersTLS, LookUp: mysqlclients.SystemLookUp(h.o.Data), ErrorNumber: number,
	}
}

// Rehearse implements [database.Probe].
func (r *Rehearsal) Rehearse(ctx context.Context, clients []dbstate.Client) ([]dbstate.Finding, error) {
	c, err := r.Host.Watch(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	temp, err1 := r.Clients.WriteTempFiles(ctx, c)
	found, err2 := r.rehearseTakeover(ctx, c, clients)
	if len(temp) > 0 && Refused(err2) { // MariaDB needs temporary files for solevip's own queries
		return []dbstate.Finding{{Problem: temp[0].Problem}}, nil
	}
	return slices.Concat(temp, found), cmp.Or(err2, err1)
}

func (r *Rehearsal) rehearseTakeover(
	ctx context.Context, c *Session, clients []dbstate.Client,
) ([]dbstate.Finding, error) {
	loaded, err1 := c.Pairs(ctx, "SELECT plugin_name AS name, plugin_status AS value FROM information_schema.plugins")
	grants, err2 := c.Rows(ctx, "SHOW GRANTS") // with those of the active roles
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	steps, err := r.steps.Get(fmt.Sprint(r.Host.Find(), loaded, grants), rehearsal.Rarely, func() ([]dbstate.Finding, error) {
		return r.promote(ctx, c, grants)
	})
	if steps = slices.Concat(steps, rehearsal.Files(r.Host.o.Data, nil, r.Notes...)); err != nil || len(steps) > 0 {
		return steps, err // the rest may need the same privileges
	}
	logins, err1 := r.Clients.LogIn(ctx, c, clients, loaded)
	writes, err3 := r.findReadOnlyDefault(ctx, c)
	every := rehearsal.Rarely
	if r.skipped {
		every = 30 * time.Second
	}
	// The applier stops at a table that it can't create. So only a start or a plugin changes the result.
	tables, err2 := r.tables.Get(fmt.Sprint(r.Host.Find(), loaded), every, func() ([]dbstate.Finding, error) { return r.openTables(ctx, c, loaded) })
	return slices.Concat(writes, tables, logins), cmp.Or(err1, err2, err3)
}

const errNotAllowed, errUnknownVariable, errWrongValue, errTimeLimit = 1227, 1193, 1231, 3024

var globalGrant = regexp.MustCompile(`^GRANT (.+?) ON \*\.\* TO `)

// promote assigns an invalid value to each variable, which the server rejects after it has checked the
// privilege. The replication statements have no harmless form, so their privileges are looked up.
func (r *Rehearsal) promote(ctx context.Context, c *Session, grants []map[string]string) (found []dbstate.Finding, _ error) {
	const grant = "on the primary, grant ALL ON *.* to solevip's account, then run solevip reload on that node"
	for _, variable := range r.Variables {
		switch err := c.Exec(ctx, "SET GLOBAL "+variable+" = 'solevip rehearsal'"); number(err) {
		case errWrongValue:
		case errNotAllowed:
			found = append(found, rehearsal.Step("solevip's account may not set "+variable, grant))
		case errUnknownVariable:
			found = append(found, rehearsal.Step("the plugin that has "+variable+" is not loaded", "run solevip db init on that node"))
		default:
			return nil, err
		}
	}
	var has []string
	for _, row := range grants {
		for _, line := range row {
			if m := globalGrant.FindStringSubmatch(line); m != nil {
				has = append(has, strings.Split(strings.ReplaceAll(m[1], ", ", ","), ",")...)
			}
		}
	}
	for _, needed := range r.Privileges {
		bySuper := strings.HasSuffix(needed, "ADMIN") && slices.Contains(has, "SUPER")
		if !slices.Contains(has, needed) && !slices.Contains(has, "ALL PRIVILEGES") && !bySuper {
			found = append(found, rehearsal.Step("solevip's account lacks the privilege "+needed, grant))
		}
	}
	return found, nil
}

func (r *Rehearsal) findReadOnlyDefault(ctx context.Context, c *Session) (found []dbstate.Finding, _ error) {
	row, err := c.Row(ctx, "SELECT @@global.transaction_read_only"+r.UnlessUndone+" AS refuses")
	if Is(err, errUnknownVariable) { // MariaDB before 11.1
		row, err = c.Row(ctx, "SELECT @@global.tx_read_only"+r.UnlessUndone+" AS refuses")
	}
	if row["refuses"] == "1" {
		found = append(found, rehearsal.Lacks(problem.StaysReadOnly, "writes", "transactions are read-only by default, so clients can't write after a promotion",
			"SET GLOBAL TRANSACTION READ WRITE, and remove transaction_read_only from the server's option file"))
	}
	return found, err
}

// perKind is how many of the tables that are stored alike are opened. More would displace those in use
// from the server's caches.
const perKind = 100

const errTableDenied = 1142

// unreadable are the errors of a table that lacks its engine, its file, its key or a plugin.
var unreadable = []uint16{1030, 1286, 1296, 1524, 1812, 1877, 1932, 3185, 4161}

// openTables reads no row. It opens no table of another engine that is loaded: that could repair a
// MyISAM table, log the emptying of a MEMORY table, or connect to another server.
func (r *Rehearsal) openTables(ctx context.Context, c *Session, loaded map[string]string) (found []dbstate.Finding, _ error) {
	tables, failed := r.chooseTables(ctx, c, loaded)
	brief, cancel := Soon(ctx, rehearsal.SurveyTime)
	defer cancel()
	r.skipped = false
	tried := 0
	for _, t := range tables {
		_, err := c.Rows(brief, r.NoWait+"1 FROM "+name(t["place"])+"."+name(t["name"])+" LIMIT 0")
		r.skipped = r.skipped || Is(err, ErrLockWait) || Is(err, errTimeLimit)
		if slices.Contains(unreadable, number(err)) { // MariaDB's message would advise to drop the table
			remedy := "if it is encrypted, " + r.Keys + "; otherwise see the server's error log for the missing file or plugin"
			if t["engine"] != "InnoDB" {
				remedy = "install and load the table's storage engine on that node"
			}
			table := t["place"] + "." + t["name"]
			found = append(found, rehearsal.Lacks(problem.DataUnreadable, "table "+table,
				fmt.Sprintf("the table %s can't be opened (error %d)", table, number(err)), remedy))
		} else if err != nil && !Refused(err) || Is(err, errTableDenied) {
			failed = err
			break
		}
		tried++
	}
	if brief.Err() != nil && tried > 0 { // the others would take too long
		return found, ctx.Err()
	}
	return found, failed
}

// chooseTables lists the first table of each kind, then the second of each, and so on.
func (r *Rehearsal) chooseTables(ctx context.Context, c *Session, loaded map[string]string) ([]map[string]string, error) {
	brief, cancel := Soon(ctx, rehearsal.SurveyTime)
	defer cancel()
	kinds, _ := c.Pairs(brief, r.Kinds) // without them, all tables count as alike
	brief, cancel = Soon(ctx, 2*rehearsal.SurveyTime)
	defer cancel()
	const list = `/*M! SET STATEMENT lock_wait_timeout = 0 FOR */
		SELECT table_schema AS place, table_name AS name, engine
		FROM information_schema.tables WHERE table_type <> 'VIEW' AND table_schema NOT IN ` + ownSchemas
	tables, err := c.Rows(brief, list+" ORDER BY 1, 2")
	if brief.Err() != nil && ctx.Err() == nil { // a server with very many tables must be able to pass
		tables, err = c.Rows(ctx, list+" LIMIT ?", perKind)
	}
	rounds, chosen := make([][]map[string]string, perKind), map[string]int{}
	for _, t := range tables {
		engine := strings.ToLower(t["engine"])
		kind := engine + kinds[strings.ToLower(t["place"]+"/"+t["name"])]
		if n := chosen[kind]; n < perKind && (engine == "innodb" || loaded[engine] != "ACTIVE") {
			rounds[n], chosen[kind] = append(rounds[n], t), n+1
		}
	}
	return slices.Concat(rounds...), err
}
