package db_test

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// The soak's other clients only append rows. These writes are the hard ones for a comparison, because
// the two servers are never read at the same position.

// churnTables has rows that change all the time, with and without a key.
var churnTables = []string{
	"CREATE TABLE shop.counters (id int PRIMARY KEY, n bigint NOT NULL, changed timestamp(6) NULL)",
	"INSERT INTO shop.counters (id, n) SELECT id + 100, step FROM shop.bulk",
	"INSERT INTO shop.counters (id, n) VALUES (1, 0), (2, 0)",
	"CREATE TABLE shop.queue (job int, n bigint, note varchar(20))",
	"INSERT INTO shop.queue SELECT 100 + id % 100, step, NULL FROM shop.bulk WHERE id < 300",
	"INSERT INTO shop.queue VALUES (1, 0, 'hot'), (2, 0, 'toggles')",
	"GRANT DELETE ON shop.counters TO app",
	"GRANT DELETE ON shop.queue TO app",
}

// churn is one round of writes. Some rows never repeat a value, some alternate between two, and
// some come and go.
var churn = []string{
	"UPDATE counters SET n = n + 1, changed = now(6) WHERE id = 1",
	"UPDATE counters SET n = 1 - n WHERE id = 2",
	"INSERT IGNORE INTO counters (id, n) VALUES (3, 0)",
	"UPDATE queue SET n = n + 1 WHERE job = 1",
	"INSERT INTO queue VALUES (3, 0, 'twice'), (3, 0, 'twice')",
	"UPDATE counters SET n = n + 1, changed = now(6) WHERE id = 1",
	"DELETE FROM counters WHERE id = 3",
	"UPDATE queue SET n = 1 - n WHERE job = 2",
	"DELETE FROM queue WHERE job = 3",
}

// keepChurning writes through the VIP until ctx ends, and returns how many writes succeeded.
func (s *soak) keepChurning(ctx context.Context) (writes int) {
	db := s.application()
	defer db.Close()
	for i := 0; ctx.Err() == nil; i++ {
		limited, cancel := context.WithTimeout(ctx, s.answer)
		if _, err := db.ExecContext(limited, churn[i%len(churn)]); err == nil {
			writes++
		} else {
			db.SetMaxIdleConns(0) // the connection may be to a former primary
			db.SetMaxIdleConns(1)
		}
		cancel()
		time.Sleep(pause)
	}
	return writes
}

// migrations are ordinary DDL that leaves nothing behind. @ stands for a name of the step's own.
var migrations = [][]string{
	{"CREATE TABLE shop.@ (id int PRIMARY KEY, n bigint)", "INSERT INTO shop.@ SELECT id, step FROM shop.bulk",
		"ALTER TABLE shop.@ MODIFY n decimal(30, 2)", "RENAME TABLE shop.@ TO shop.@_old",
		"TRUNCATE shop.@_old", "DROP TABLE shop.@_old"},
	{"CREATE VIEW shop.@ AS SELECT id FROM shop.counters", "CREATE PROCEDURE shop.@() SELECT 1",
		"CREATE TRIGGER shop.@ BEFORE INSERT ON shop.queue FOR EACH ROW SET NEW.n = 0",
		"DROP TRIGGER shop.@", "DROP PROCEDURE shop.@", "DROP VIEW shop.@"},
	{"ALTER TABLE shop.queue ADD COLUMN @ int INVISIBLE DEFAULT 7", "ALTER TABLE shop.queue DROP COLUMN @"},
	{"CREATE USER @ IDENTIFIED BY 'soak'", "GRANT SELECT ON shop.* TO @", "DROP USER @"},
	{"CREATE INDEX @ ON shop.counters (n)", "OPTIMIZE TABLE shop.counters", "DROP INDEX @ ON shop.counters"},
}

// migrate runs between two steps, where no fault breaks it off. The pauses let a comparison meet
// each state of the schema.
func (s *soak) migrate(primary string) {
	for _, statement := range migrations[s.step.number%len(migrations)] {
		s.mustDo(primary, strings.ReplaceAll(statement, "@", fmt.Sprint("step", s.step.number)))
		s.migrated++
		time.Sleep(s.step.delay)
	}
}
