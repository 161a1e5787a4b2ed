package db_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// fillWithTables gives a new server the schema "many", whose tables have ten rows each.
func (b *bed) fillWithTables(node string, count int) {
	defer b.timed("created the tables")()
	const columns = "(id int PRIMARY KEY, name varchar(40), amount decimal(9, 2))"
	statements := []string{"CREATE SCHEMA many", "CREATE TABLE many.t0 " + columns}
	for id := range 10 {
		statements = append(statements, fmt.Sprintf("INSERT INTO many.t0 VALUES (%d, 'item %[1]d', %[1]d / 4.0)", id))
	}
	for i := 1; i < count; i++ {
		statements = append(statements, fmt.Sprintf("CREATE TABLE many.t%d %s", i, columns),
			fmt.Sprintf("INSERT INTO many.t%d SELECT * FROM many.t0", i))
	}
	options := []string{"--skip-log-bin", "--skip-log-slave-updates", "--innodb-doublewrite=0",
		"--innodb-flush-log-at-trx-commit=0"}
	switch b.engine.(type) {
	case postgreSQL:
		options, statements = []string{"-c", "fsync=off"}, append(statements, "ANALYZE")
	case mySQL:
		options = append(options, "--innodb-flush-method=nosync")
	default:
		options = append(options, "--debug-no-sync")
	}
	b.whileAlone(node, options, func() {
		for some := range slices.Chunk(statements, 1000) { // each call has the bed's patience
			b.mustDo(node, some...)
		}
	})
}

// hasTables checks the number of the many tables, and the rows of the last one.
func (b *bed) hasTables(node string, count int) {
	b.t.Helper()
	has := b.mustDo(node, fmt.Sprintf("SELECT concat(count(*), ' ', (SELECT count(*) FROM many.t%d)) "+
		"FROM information_schema.tables WHERE table_schema = 'many'", count-1))
	if want := fmt.Sprint(count, 10); has != want {
		b.t.Errorf("tables, and rows of the last one, on %s: %s, want %s", node, has, want)
	}
}

// TestMoreTablesThanOpenFiles copies them with systemd's soft limit, and then with as low a hard one.
func TestMoreTablesThanOpenFiles(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const limit, tables = 1024, 1100
	sized := regexp.MustCompile(`(many|postgres) \(\d\d+\.\d MB\)`)
	for _, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			b := newMachines(t, builtIn{}, o)
			limitFiles := func(hard uint64) {
				for _, node := range b.servers {
					b.must(b.LimitOpenFiles(node, limit, hard))
				}
			}
			b.fillWithTables(members[0], tables)
			limitFiles(4 * limit)
			b.must(b.by.pair(b))
			b.must(b.by.paired(b))
			b.hasTables(members[1], tables)

			if plan := b.mustAsk(members[1], "db", "rebuild", group, "--dry-run"); !sized.MatchString(plan) {
				t.Errorf("the plan has no size of the many tables:\n%s", plan)
			}

			limitFiles(limit)
			b.must(b.command(members[1], "db", "rebuild", group))
			b.must(b.by.paired(b))
			b.hasTables(members[1], tables)
		})
	}
}
