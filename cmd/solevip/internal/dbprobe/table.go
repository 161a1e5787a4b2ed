package dbprobe

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

const (
	// pageRows is how many rows one statement reads.
	pageRows = 10000

	needsPrivileges = "the account must be able to create, write, read and drop a table"
)

// createTable fails if the name is taken, so the probe never writes to or drops another's table.
func (p *Probe) createTable(ctx context.Context) error {
	rows, err := p.conn.run(ctx, p.target.schema)
	schema := strings.Join(rows, "")
	switch {
	case err != nil:
		return errors.New(p.target.describe(err))
	case schema == "":
		return hint.With(errors.New("the account can use no schema in its search_path"),
			"add search_path=SCHEMA to the URL's parameters")
	case strings.EqualFold(strings.Trim(schema, "`"), "solevip"):
		return hint.With(errors.New("the probe's table needs a schema other than solevip"),
			"use an application's account and database")
	}
	name := "solevip_probe_" + strings.ToLower(rand.Text()[:10])
	p.report.Table = schema + "." + name
	_, err = p.conn.run(ctx, "CREATE TABLE "+p.report.Table+" (n bigint PRIMARY KEY)"+p.target.tableOptions)
	if err != nil {
		remedy := "drop that table if it exists, and try again"
		if errors.Is(err, errRefused) {
			remedy = needsPrivileges + ": " + fmt.Sprintf(p.target.grant, schema)
		}
		return hint.With(fmt.Errorf("create %s: %s", p.report.Table, p.target.describe(err)), remedy)
	}
	if remedy, err := p.tryTable(ctx, name); err != nil {
		p.dropTable(context.WithoutCancel(ctx))
		return hint.With(errors.New(p.target.describe(err)), remedy)
	}
	return nil
}

// tryTable finds the obstacles to a probe before somebody causes a failover for it.
func (p *Probe) tryTable(ctx context.Context, name string) (remedy string, err error) {
	var publications []string
	if p.target.publications != "" {
		publications, err = p.conn.run(ctx, fmt.Sprintf(p.target.publications, name))
	}
	if len(publications) > 0 {
		return "use a database that has no such publication", fmt.Errorf(
			"the publication %s includes new tables, so the probe's rows would stop its subscribers", publications[0])
	}
	if err == nil {
		err = p.insert(ctx, 0)
	}
	if err == nil {
		_, err = p.rowsAbove(ctx, 0)
	}
	if errors.Is(err, errRefused) {
		return needsPrivileges, err
	}
	return "try again", err
}

func (p *Probe) insert(ctx context.Context, n int64) error {
	_, err := p.conn.run(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d)", p.report.Table, n))
	return err
}

func (p *Probe) rowsAbove(ctx context.Context, n int64) ([]string, error) {
	return p.conn.run(ctx, fmt.Sprintf("SELECT n FROM %s WHERE n > %d ORDER BY n LIMIT %d", p.report.Table, n, pageRows))
}

// dropTable reports its success.
func (p *Probe) dropTable(ctx context.Context) bool {
	err := p.target.checkWritable(ctx, p.conn)
	if err == nil {
		_, err = p.conn.run(ctx, "DROP TABLE "+p.report.Table)
	}
	if err != nil {
		p.printf("%s was not dropped: %s", p.report.Table, p.target.describe(err))
	}
	return err == nil
}
