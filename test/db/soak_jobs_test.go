package db_test

import (
	"context"
	"fmt"
	"strings"
)

// soakJob is a DBA's work. It is a step of its own, or runs beside another action.
type soakJob struct {
	name string
	run  func(*soak, context.Context) error
	ddl  bool // a primary that fails in the middle of it may need a rebuild
}

var soakJobs = []soakJob{
	{name: "backup of the primary", run: func(s *soak, ctx context.Context) error { return s.backUp(ctx, s.before.primary) }},
	{name: "backup of the standby", run: func(s *soak, ctx context.Context) error { return s.backUp(ctx, s.before.standby) }},
	{name: "bulk load", run: (*soak).bulkLoad},
	{name: "schema change", run: (*soak).changeSchema, ddl: true},
}

// backUp discards the backup. The production profile restores some.
func (s *soak) backUp(ctx context.Context, node string) error {
	switch e := s.engine.(type) {
	case postgreSQL:
		return s.runTool(ctx, node, e.programs()+"/pg_basebackup", "--host="+private+"/run", "--username=postgres",
			"--pgdata=-", "--format=tar", "--wal-method=fetch", "--checkpoint=fast")
	case mariaDB:
		return s.runTool(ctx, node, "mariadb-backup", "--no-defaults", "--user=root", "--socket="+private+"/"+e.socket(),
			"--datadir="+private+"/data", "--backup", "--stream=mbstream", "--target-dir="+private+"/streamed")
	}
	return s.engine.backupTools().backUp(ctx, s.bed, node, node == s.before.primary, false)
}

// bulkRows of 1 kB each are in shop.bulk at all times.
const bulkRows = 5000

// bulkLoad replaces all rows of shop.bulk in one transaction, through the VIP.
func (s *soak) bulkLoad(ctx context.Context) error {
	db := s.application()
	defer db.Close()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	values, filler := make([]string, bulkRows), strings.Repeat("x", 1000)
	for id := range values {
		values[id] = fmt.Sprintf("(%d, %d, '%s')", id, s.step.number, filler)
	}
	for _, statement := range []string{"DELETE FROM shop.bulk", "INSERT INTO shop.bulk (id, step, filler) VALUES " + strings.Join(values, ",")} {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	if err = tx.Commit(); err == nil {
		s.loaded = s.step.number
	}
	return err
}

// changeSchema names its column after the step, because a change that was broken off leaves one behind.
func (s *soak) changeSchema(context.Context) error {
	column := fmt.Sprint("added_", s.step.number)
	_, err := s.do(s.before.primary, "ALTER TABLE shop.bulk ADD COLUMN "+column+" int DEFAULT 1",
		"CREATE INDEX "+column+" ON shop.bulk ("+column+")", "ALTER TABLE shop.bulk DROP COLUMN "+column)
	return err
}
