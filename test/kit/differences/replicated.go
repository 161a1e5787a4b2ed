package differences

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

var replicatedTables = []string{
	"CREATE DATABASE same", "USE same",
	"CREATE DATABASE `odd ``'\\ü` CHARACTER SET latin1",
	"CREATE TABLE `odd ``'\\ü`.`a ``?'\\.é` (`n` INT PRIMARY KEY, `total` TEXT, `a ``b'\\` INT DEFAULT 3, `1` INT)",
	"INSERT INTO `odd ``'\\ü`.`a ``?'\\.é` VALUES (1, 'é', 2, 3)",
	`CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(20) DEFAULT 'it''s', f FLOAT, j JSON,
		at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
		v VARCHAR(30) AS (CONCAT(a, 'é')) VIRTUAL, s INT AS (LENGTH(a)) STORED, hidden INT INVISIBLE)`,
	`INSERT INTO t (a, f, j) VALUES ('x', RAND(), '{"b": [1, 2.50], "a": null}'), (NULL, 1e-30, NULL)`,
	"UPDATE t SET j = JSON_SET(j, '$.b[0]', 7)",
	"BEGIN", "INSERT INTO t (a) VALUES ('never')", "ROLLBACK",
	"ALTER TABLE t ADD COLUMN b INT NOT NULL DEFAULT 5, ADD COLUMN c DATETIME DEFAULT CURRENT_TIMESTAMP",
	"ALTER TABLE t MODIFY b BIGINT FIRST, ADD INDEX (a), COMMENT 'changed'",
	"CREATE TABLE selected SELECT id, a, f, at, id / 3 AS third, 'text' AS fixed, NULL AS nothing FROM t",
	"CREATE TABLE alike LIKE t", "RENAME TABLE alike TO renamed", "TRUNCATE renamed",
	"CREATE TEMPORARY TABLE scratch (a VARCHAR(9) DEFAULT 'é', b TIMESTAMP NULL)",
	"CREATE TABLE unscratched LIKE scratch", "DROP TEMPORARY TABLE scratch",
	"CREATE TABLE parted (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 3",
	"INSERT INTO parted VALUES (1), (2)",
	"CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE)", "INSERT INTO child VALUES (2)",
	"DELETE FROM t WHERE id = 2", "OPTIMIZE TABLE t", "ANALYZE TABLE t",
	"CREATE TABLE old (id INT PRIMARY KEY) ENGINE = MyISAM", "INSERT INTO old VALUES (1)",
	"CREATE TABLE memory (id INT) ENGINE = MEMORY",
}

// replicatedPrograms include the forms that a dump has.
var replicatedPrograms = []string{
	"CREATE VIEW v AS SELECT id, 'é' AS e FROM t WHERE id > 0 WITH CHECK OPTION",
	"CREATE SQL SECURITY INVOKER VIEW w (x) AS SELECT COUNT(*) FROM v /* comment */",
	"CREATE TABLE gone (id INT)", "CREATE VIEW broken AS SELECT * FROM gone", "DROP TABLE gone",
	"/*!50001 CREATE ALGORITHM=UNDEFINED */ /*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */ " +
		"/*!50001 VIEW `dumped` AS select `t`.`id` AS `id` from `t` */",
	"CREATE PROCEDURE p(IN a INT, OUT b VARCHAR(3) /* why */) BEGIN -- note\n SET b = 'é'; END  ",
	"CREATE FUNCTION p(a DECIMAL(5, 2)) RETURNS TEXT DETERMINISTIC RETURN a /* last */",
	"ALTER PROCEDURE p SQL SECURITY INVOKER COMMENT 'changed'",
	"/*!50003 CREATE*/ /*!50020 DEFINER=`root`@`localhost`*/ /*!50003 PROCEDURE dumped() DO 1 */",
	"CREATE TRIGGER one BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 'é' -- last",
	"CREATE TRIGGER two BEFORE INSERT ON t FOR EACH ROW PRECEDES one BEGIN /* first */ SET NEW.b = 1; END",
	"/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER dumped AFTER DELETE ON renamed " +
		"FOR EACH ROW SET @a = 1 */",
	"RENAME TABLE renamed TO again",
	"CREATE EVENT daily ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 HOUR DO DO 'é' /* last */",
	"CREATE EVENT once ON SCHEDULE AT NOW() + INTERVAL 1 DAY DISABLE DO DO 1",
	"/*!50106 CREATE*/ /*!50117 DEFINER=`root`@`localhost`*/ /*!50106 EVENT dumped ON SCHEDULE EVERY 1 HOUR " +
		"STARTS '2037-01-01 00:00:00' ON COMPLETION PRESERVE ENABLE DO DO 2 */",
	"ALTER EVENT daily ON SCHEDULE EVERY '1:30' HOUR_MINUTE RENAME TO often DO DO 3",
	"SET NAMES latin1, sql_mode = 'ANSI_QUOTES,NO_DIR_IN_CREATE,NO_BACKSLASH_ESCAPES'",
	"CREATE PROCEDURE \"latin\"(a CHAR(1)) SELECT '\xe4\\'", "CREATE VIEW \"latin\" AS SELECT '\xe4' AS a",
	"CREATE TRIGGER latin AFTER UPDATE ON t FOR EACH ROW SET @a = '\xe4'",
	"SET NAMES utf8mb4, sql_mode = DEFAULT",
}

var replicatedAccounts = []string{
	"CREATE USER ann IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 3", "CREATE USER 'a@b''c'@'10.%', maker",
	"ALTER USER ann IDENTIFIED BY 'other'", "ALTER USER 'a@b''c'@'10.%' PASSWORD EXPIRE ACCOUNT LOCK",
	"CREATE USER boss REQUIRE SSL", "GRANT ALL ON *.* TO boss WITH GRANT OPTION", "RENAME USER boss TO chief",
	"GRANT SELECT, INSERT ON same.* TO ann", "REVOKE INSERT ON same.* FROM ann",
	"GRANT SELECT (id, a), UPDATE (a) ON same.t TO ann", "REVOKE UPDATE (a) ON same.t FROM ann",
	"GRANT EXECUTE ON PROCEDURE same.p TO ann", "GRANT PROXY ON ann TO chief",
	"CREATE ROLE builder", "GRANT ALL ON same.* TO builder", "GRANT builder TO maker, ann WITH ADMIN OPTION",
	"FLUSH PRIVILEGES",
}

var replicatedOnMariaDB = []string{
	"SET PASSWORD FOR ann = PASSWORD('third')", "SET DEFAULT ROLE builder FOR maker",
	"CREATE USER either IDENTIFIED VIA unix_socket OR mysql_native_password USING PASSWORD('secret')",
	"CREATE SEQUENCE counter", "DO NEXTVAL(counter)",
	"CREATE TABLE history (id INT PRIMARY KEY, a INT, s TIMESTAMP(6) AS ROW START, e TIMESTAMP(6) AS ROW END, " +
		"PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING",
	"INSERT INTO history (id, a) VALUES (1, 1)", "UPDATE history SET a = 2",
	"CREATE TABLE aria (id INT PRIMARY KEY, a TEXT COMPRESSED, b BLOB) ENGINE = Aria",
	"INSERT INTO aria VALUES (1, REPEAT('a', 999), 'b')",
	"CREATE TABLE hashed (b BLOB NOT NULL, UNIQUE (b))", "INSERT INTO hashed VALUES (1)",
	"CREATE OR REPLACE TABLE selected SELECT * FROM t",
	"SET sql_mode = ORACLE", "CREATE PACKAGE pack AS PROCEDURE q; END",
	"CREATE PACKAGE BODY pack AS PROCEDURE q AS BEGIN NULL; END; END", "SET sql_mode = DEFAULT",
	"SET gtid_domain_id = 77", "INSERT INTO old VALUES (2)", "SET gtid_domain_id = DEFAULT",
}

var replicatedOnMySQL = []string{
	"SET PASSWORD FOR ann = 'third'", "SET DEFAULT ROLE builder TO maker",
	"ALTER USER ann IDENTIFIED BY 'fourth' RETAIN CURRENT PASSWORD",
	`CREATE USER random IDENTIFIED BY RANDOM PASSWORD FAILED_LOGIN_ATTEMPTS 3 PASSWORD HISTORY 2 ATTRIBUTE '{"a": 1}'`,
	"GRANT BACKUP_ADMIN ON *.* TO random", "ALTER TABLE t ADD INDEX ((b + 1))",
	"SET sql_generate_invisible_primary_key = ON", "CREATE TABLE generated_key (a INT)",
	"INSERT INTO generated_key VALUES (1), (1)", "SET sql_generate_invisible_primary_key = OFF",
}

// IgnoresWhatReplicates runs all kinds of statements on the primary, and requires that no comparison
// finds a difference, also after a switchover and after a rebuild.
func IgnoresWhatReplicates(t *testing.T, p Pair) {
	l := newLab(t, p)
	l.admin.do("SET GLOBAL event_scheduler = ON")
	l.connect(p.Replica, "root").do("SET GLOBAL time_zone = '+09:00', sql_select_limit = 1, sql_mode = 'ANSI'")
	var wide []string
	for i := range 1000 {
		wide = append(wide, fmt.Sprintf("a_rather_long_name_%d TINYINT DEFAULT 1", i))
	}
	l.admin.do(slices.Concat(replicatedTables, replicatedPrograms, replicatedAccounts,
		l.choose(replicatedOnMariaDB, replicatedOnMySQL),
		[]string{"CREATE TABLE wide (" + strings.Join(wide, ", ") + ")", "INSERT INTO wide VALUES ()"})...)
	l.admin.doUnlogged("INSERT INTO memory VALUES (1)")
	// Only a replica grants a routine to a definer who has the privileges by a role.
	l.connect(p.Primary, "maker").do("CREATE PROCEDURE same.made() DO 1")

	l.requireEqual()
	l.connect(p.Replica, "root").do("SET GLOBAL sql_select_limit = DEFAULT, sql_mode = DEFAULT")
	l.swap()
	l.admin.do("ALTER DEFINER = ann EVENT same.dumped ENABLE", "INSERT INTO same.t (a) VALUES ('later')")
	l.requireEqual()
	if !l.MariaDB {
		l.admin.do("ALTER TABLE same.old ENGINE = InnoDB") // a clone copies no other rows
	}
	l.rebuild()
	l.requireEqual()
}

func (l *lab) swap() {
	ctx := l.t.Context()
	l.must(l.Primary.Demote(ctx, true))
	_, err := l.Replica.CatchUp(ctx)
	l.must(err)
	l.must(l.Replica.Promote(ctx, false))
	l.Primary, l.Replica = l.Replica, l.Primary
	l.must(l.Replica.Follow(ctx, l.Primary.Peer, true))
	l.admin = l.connect(l.Primary, "root")
}

func (l *lab) rebuild() {
	var stream bytes.Buffer
	l.must(l.Primary.Send(l.t.Context(), &stream))
	l.must(l.Replica.Replace(l.t.Context(), &stream))
	l.must(l.Replica.Follow(l.t.Context(), l.Primary.Peer, true))
}

func (l *lab) requireEqual() {
	l.t.Helper()
	result := l.compare()
	l.requireDifferences(result)
	want := []verify.Skipped{{Name: table("same", "memory"), Why: verify.NotStored}}
	if l.MariaDB {
		want = slices.Insert(want, 0, verify.Skipped{Name: table("same", "counter"), Why: verify.NotStored})
	}
	if !slices.Equal(result.Skipped, want) || result.Tables < 10 || result.Objects < result.Tables+20 {
		l.t.Errorf("got %+v, want all objects, and only %v skipped", result, want)
	}
}
