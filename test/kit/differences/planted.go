package differences

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/verify"
)

// change is a column's value before and after a write that bypasses the log. The two are close.
type change struct{ column, from, to string }

var changes = []change{
	{"BIGINT UNSIGNED", "18446744073709551615", "18446744073709551614"},
	{"DECIMAL(65, 30)", "0.000000000000000000000000000001", "0.000000000000000000000000000002"},
	{"FLOAT", "1.2345678", "1.2345679"},
	{"DOUBLE", "0.30000000000000004e0", "0.3e0"},
	{"BIT(64)", "0xfffffffffffffffe", "0xffffffffffffffff"},
	{"YEAR", "2020", "2021"},
	{"DATE", "'2020-01-01'", "'2020-01-02'"},
	{"TIME(6)", "'-01:00:00.000001'", "'-01:00:00.000002'"},
	{"DATETIME(6)", "'2020-01-01 00:00:00.000001'", "'2020-01-01 00:00:00.000002'"},
	{"TIMESTAMP(6) NULL", "'2020-01-01 00:00:00.000001'", "'2020-01-01 00:00:00.000002'"},
	{"CHAR(3)", "'a'", "'A'"},
	{"VARCHAR(3)", "'a'", "'a '"},
	{"VARCHAR(3)", "NULL", "''"},
	{"VARCHAR(3)", "NULL", "'N'"},
	{"INT", "NULL", "0"},
	{"VARCHAR(3) CHARACTER SET utf16", "'😀'", "'😁'"},
	{"VARCHAR(3) CHARACTER SET latin1", "'ä'", "'a'"},
	{"VARBINARY(3)", "0x00", "0x0000"},
	{"MEDIUMBLOB", "CONCAT(REPEAT('a', 70000), 0xfe)", "CONCAT(REPEAT('a', 70000), 0xff)"},
	{"ENUM('a', 'b')", "'a'", "'b'"},
	{"SET('a', 'b')", "'a'", "'a,b'"},
	{"JSON", `'{"a": 1}'`, `'{"a": "1"}'`},
	{"POINT", "POINT(1, 2)", "POINT(1, 2.0000000001)"},
	{"INT INVISIBLE", "1", "2"},
}

var changesOnMariaDB = []change{{"INET6", "'::1'", "'::2'"}}

// keyKind is a table's key, and the values of its columns for the number n.
type keyKind struct{ columns, index, values string }

var keyKinds = []keyKind{
	{"a INT", "PRIMARY KEY (a)", "n"},
	{"a BIGINT UNSIGNED", "PRIMARY KEY (a)", "18446744073709551615 - n * n"},
	{"a BIGINT NOT NULL", "UNIQUE (a)", "IF(n % 1000 < 500, n, -n)"},
	{"a VARCHAR(20) CHARACTER SET utf8mb4", "PRIMARY KEY (a)", `CONCAT(ELT(1 + n % 4, 'ä', 'B', '''\\', '😀'), n)`},
	{"a CHAR(9) CHARACTER SET latin1", "PRIMARY KEY (a DESC)", "CONCAT(ELT(1 + n % 3, 'ä', 'Z', ' '), n)"},
	{"a BINARY(4)", "PRIMARY KEY (a)", "UNHEX(LPAD(HEX(n * 70001), 8, '0'))"},
	{"a DATE, b DECIMAL(9, 2)", "PRIMARY KEY (a, b)", "'2020-01-01' + INTERVAL n % 3 DAY, n / 4 - 100"},
	{"a TIMESTAMP(3) NOT NULL, b YEAR", "PRIMARY KEY (a, b)", "FROM_UNIXTIME(1000000 + n / 8), 2000 + n % 9"},
	{"a TIME, b ENUM('z', 'a'), c INT", "PRIMARY KEY (a, b, c)", "SEC_TO_TIME(n % 50 - 25), 1 + n % 2, n"},
	{"a ENUM('z', 'a'), b FLOAT", "PRIMARY KEY (a, b)", "1 + n % 2, n / 7"},
	{"a TEXT", "PRIMARY KEY (a(9))", "CONCAT(n, ' and more')"},
	{"a INT", "INDEX (a)", "n % 10"},
}

var keyKindsOnMariaDB = []keyKind{{"a INET6", "PRIMARY KEY (a)", "CONCAT('::', HEX(n))"}}

// plant is an object, and a statement that makes it differ.
type plant struct {
	setup   []string
	bypass  []string
	finding string // "" if the bypass is no difference
}

var definitionPlants = []plant{
	{[]string{"CREATE TABLE added (a INT)"}, []string{"ALTER TABLE added ADD b INT"}, "table @.added: definition"},
	{[]string{"CREATE TABLE typed (a INT)"}, []string{"ALTER TABLE typed MODIFY a INT UNSIGNED"},
		"table @.typed: definition"},
	{[]string{"CREATE TABLE preset (a CHAR(1))"}, []string{"ALTER TABLE preset ALTER a SET DEFAULT ''"},
		"table @.preset: definition"},
	{[]string{"CREATE TABLE indexed (a INT NOT NULL, UNIQUE u (a))", "INSERT INTO indexed VALUES (1), (2)"},
		[]string{"ALTER TABLE indexed DROP INDEX u"}, ""},
	{nil, []string{"CREATE TABLE fresh (a INT)"}, "table @.fresh: missing"},
	{[]string{"CREATE TABLE dropped (a INT)"}, []string{"DROP TABLE dropped"}, "table @.dropped: extra"},
	{[]string{"CREATE VIEW v AS SELECT 1 AS a"}, []string{"ALTER VIEW v AS SELECT 2 AS a"}, "view @.v: definition"},
	{[]string{"CREATE PROCEDURE p(a INT) DO 1"}, []string{"DROP PROCEDURE p", "CREATE PROCEDURE p(a BIGINT) DO 1"},
		"procedure @.p: definition"},
	{[]string{"CREATE FUNCTION p() RETURNS INT NO SQL RETURN 1"},
		[]string{"DROP FUNCTION p", "CREATE FUNCTION p() RETURNS INT NO SQL RETURN 2"}, "function @.p: definition"},
	{[]string{"CREATE TABLE fires (a INT)"}, []string{"CREATE TRIGGER g AFTER INSERT ON fires FOR EACH ROW DO 1"},
		"trigger @.g: missing"},
	{[]string{"CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1"}, []string{"ALTER EVENT e DO DO 2"},
		"event @.e: definition"},
	{[]string{"CREATE DATABASE @_other CHARACTER SET latin1"}, []string{"ALTER DATABASE @_other CHARACTER SET ascii"},
		"schema @_other: definition"},
	{nil, []string{"CREATE USER @_new"}, "account @_new@%: missing"},
	{[]string{"CREATE USER @_login IDENTIFIED BY 'a'"}, []string{"ALTER USER @_login IDENTIFIED BY 'b'"},
		"account @_login@%: definition"},
	{[]string{"CREATE USER @_global"}, []string{"GRANT PROCESS ON *.* TO @_global"}, "account @_global@%: definition"},
	{[]string{"CREATE USER @_column", "CREATE TABLE granted (a INT, b INT)", "GRANT SELECT (a) ON granted TO @_column"},
		[]string{"GRANT SELECT (b) ON granted TO @_column"}, "account @_column@%: definition"},
	{[]string{"CREATE USER @_caller", "CREATE PROCEDURE called() DO 1"},
		[]string{"GRANT EXECUTE ON PROCEDURE called TO @_caller"}, "account @_caller@%: definition"},
	{[]string{"CREATE USER @_member", "CREATE ROLE @_role"}, []string{"GRANT @_role TO @_member"},
		"account @_member@%: definition"},
}

const (
	// keyedRows is enough for a comparison to divide a table.
	keyedRows = 3000
	// hotRows have the lowest numbers, and are written all the time.
	hotRows = 20
)

func (l *lab) listPlants(random *rand.Rand) []plant {
	plants, changes, keyKinds := slices.Clone(definitionPlants), changes, keyKinds
	if l.MariaDB {
		changes, keyKinds = slices.Concat(changes, changesOnMariaDB), slices.Concat(keyKinds, keyKindsOnMariaDB)
		if !strings.HasPrefix(l.admin.get("SELECT VERSION()"), "10.6.") {
			const uuid = "'123e4567-e89b-12d3-a456-42661417400"
			changes = append(changes, change{"UUID", uuid + "0'", uuid + "1'"})
			keyKinds = append(keyKinds,
				keyKind{"a UUID", "PRIMARY KEY (a)", "INSERT(INSERT(MD5(n), 13, 1, 1 + n % 7), 17, 1, 'a')"})
		}
	} else if !strings.HasPrefix(l.admin.get("SELECT VERSION()"), "8.") {
		changes = append(slices.Clone(changes), change{"VECTOR(2)", "TO_VECTOR('[1,2]')", "TO_VECTOR('[1,3]')"})
	}
	for i, c := range changes {
		name := fmt.Sprint("type", i)
		plants = append(plants, plant{
			[]string{
				"CREATE TABLE " + name + " (id INT PRIMARY KEY, a " + c.column + ")",
				"INSERT INTO " + name + " (id, a) VALUES (1, " + c.from + "), (2, " + c.to + ")",
			},
			// The second form swaps the values of the two rows.
			[]string{
				"UPDATE " + name + " SET a = " + c.to + " WHERE id = 1",
				"UPDATE " + name + " SET a = " + c.from + " WHERE id = 2",
			}[:1+random.IntN(2)],
			"table @." + name + ": rows",
		})
	}
	for i, k := range keyKinds {
		name, n := fmt.Sprint("key", i), strconv.Itoa(hotRows+1+random.IntN(keyedRows-hotRows))
		plants = append(plants, plant{
			[]string{
				"CREATE TABLE " + name + " (" + k.columns + ", number INT, v INT, " + k.index + ", INDEX (number))",
				"INSERT INTO " + name + " SELECT " + k.values + ", n, 0 FROM " + numbers(keyedRows),
			},
			[]string{[]string{
				"UPDATE " + name + " SET v = 1 WHERE number = " + n,
				"DELETE FROM " + name + " WHERE number = " + n,
				"INSERT INTO " + name + " SELECT " + k.values + ", n, 0 FROM (SELECT 3001 AS n) AS one",
			}[random.IntN(3)]},
			"table @." + name + ": rows",
		})
	}
	return append(plants,
		plant{[]string{"CREATE TABLE twins (a INT)", "INSERT INTO twins VALUES (1), (1), (2)"},
			[]string{"INSERT INTO twins VALUES (1), (1)"}, "table @.twins: rows"},
		plant{[]string{"CREATE TABLE shifted (a TEXT, b TEXT)", "INSERT INTO shifted VALUES ('x,', 'y')"},
			[]string{"UPDATE shifted SET a = 'x', b = ',y'"}, "table @.shifted: rows"},
		plant{[]string{"CREATE TABLE moved (a INT, b INT)", "INSERT INTO moved VALUES (1, NULL)"},
			[]string{"UPDATE moved SET a = NULL, b = 1"}, "table @.moved: rows"},
		plant{[]string{"CREATE TABLE old (a INT PRIMARY KEY) ENGINE = MyISAM", "INSERT INTO old VALUES (1)"},
			[]string{"TRUNCATE old"}, "table @.old: rows"})
}

// FindsWhatIsPlanted has writes of every kind bypass the primary's log, while clients write to the
// same tables. One comparison must find exactly those of a random half of the objects, and a second
// one those of all. The pair differs afterwards.
func FindsWhatIsPlanted(t *testing.T, p Pair, seed uint64) {
	l, random, schema := newLab(t, p), rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("seed", seed)
	inSchema := func(texts ...string) (replaced []string) {
		for _, text := range texts {
			replaced = append(replaced, strings.NewReplacer("@.", schema+".", "@_", schema+"_").Replace(text))
		}
		return replaced
	}
	l.admin.do("CREATE DATABASE "+schema, "USE "+schema)
	plants := l.listPlants(random)
	for _, p := range plants {
		l.admin.do(inSchema(p.setup...)...)
	}
	l.startClients(schema, seed)
	random.Shuffle(len(plants), func(i, j int) { plants[i], plants[j] = plants[j], plants[i] })
	var want []string
	for half := range slices.Chunk(plants, (len(plants)+1)/2) {
		for _, p := range half {
			if l.admin.doUnlogged(inSchema(p.bypass...)...); p.finding != "" {
				want = append(want, inSchema(p.finding)...)
			}
		}
		l.requireDifferences(l.compare(), want...)
	}
}

// startClients writes hot rows, flips some back and forth, and changes definitions, until the test ends.
func (l *lab) startClients(schema string, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	start := func(pause time.Duration, statement func(n int) string) {
		c := l.connect(l.Primary, "root")
		c.do("USE " + schema)
		l.repeat(pause, func(ctx context.Context, n int) error {
			_, err := c.ExecContext(ctx, statement(n))
			return err
		})
	}
	l.admin.do("CREATE TABLE flips (id INT PRIMARY KEY, v INT)", "INSERT INTO flips VALUES (1, 0)",
		"CREATE TABLE queue (v INT)")
	start(10*time.Millisecond, func(int) string {
		return fmt.Sprintf("UPDATE key%d SET v = v + 1 WHERE number = %d",
			random.IntN(len(keyKinds)), 1+random.IntN(hotRows))
	})
	flips := []string{
		"UPDATE flips SET v = 1 - v", "INSERT INTO queue VALUES (1)", "UPDATE flips SET v = 1 - v", "DELETE FROM queue",
	}
	start(5*time.Millisecond, func(n int) string { return flips[n%len(flips)] })
	migration := []string{
		"CREATE TABLE busy SELECT * FROM flips", "ALTER TABLE busy ADD c INT DEFAULT 1",
		"CREATE TRIGGER busy AFTER INSERT ON busy FOR EACH ROW DO 1", "CREATE VIEW busier AS SELECT * FROM busy",
		"CREATE USER " + schema + "_busy", "GRANT SELECT ON busy TO " + schema + "_busy", "ALTER TABLE busy DROP v",
		"CREATE PROCEDURE busy() DO 1", "DROP VIEW busier", "DROP TABLE busy", "DROP PROCEDURE busy",
		"DROP USER " + schema + "_busy",
	}
	start(100*time.Millisecond, func(n int) string { return migration[n%len(migration)] })
}

// DividesTablesExactly requires that the pieces of a table with any kind of key have all rows once,
// and that a row is found by its hash.
func DividesTablesExactly(t *testing.T, p Pair) {
	l, ctx, source := newLab(t, p), t.Context(), p.Primary.Source()
	l.admin.do("CREATE DATABASE divided", "USE divided")
	var divided int
	for _, planted := range l.listPlants(rand.New(rand.NewPCG(0, 0))) {
		name, isKeyed := strings.CutPrefix(strings.TrimSuffix(planted.finding, ": rows"), "table @.key")
		if !isKeyed {
			continue
		}
		l.admin.do(planted.setup...)
		whole := verify.Piece{Span: verify.Span{Table: table("divided", "key"+name)}}
		whole.Columns = l.describe(whole.Span.Table).Columns
		split, err := source.Split(ctx, verify.SplitRequest{Span: whole.Span, Rows: 300, Count: 100})
		l.must(err)
		if len(split.Bounds) >= 2 {
			divided++
		}
		pieces, piece := []verify.Piece{whole}, whole
		for _, bound := range append(split.Bounds, nil) {
			piece.Span.Key, piece.Span.After, piece.Span.Through = split.Key, piece.Span.Through, bound
			pieces = append(pieces, piece)
		}
		sums, err := source.Sum(ctx, pieces)
		l.must(err)
		var total verify.Sum
		for _, s := range sums[1:] {
			total = verify.Sum{Rows: total.Rows + s.Buckets[0].Rows, Hash: total.Hash + s.Buckets[0].Hash}
			if split.Key != nil && s.Buckets[0].Rows > 360 { // a key's leading columns may not be unique
				t.Errorf("%s: a piece has %d rows", planted.setup[0], s.Buckets[0].Rows)
			}
		}
		if total != sums[0].Buckets[0] || total.Rows != keyedRows || split.Skip != "" {
			t.Errorf("%s: the pieces of %+v have %v, and the table has %v", planted.setup[0], split, total, sums[0])
		}
	}
	if divided < len(keyKinds)-3 {
		t.Errorf("only %d tables were divided", divided)
	}

	l.admin.doUnlogged("UPDATE key0 SET v = 1 WHERE a = 1234", "DELETE FROM key3 WHERE number = 2000")
	var got []verify.Range
	for _, d := range l.compare("divided").Differences {
		got = append(got, d.Ranges...)
	}
	want := []verify.Range{{Key: "a", First: "1234", Last: "1234"}, {Key: "a", First: `"ä2000"`, Last: `"ä2000"`}}
	if !slices.Equal(got, want) {
		t.Errorf("got the ranges %v, want %v", got, want)
	}
	l.admin.do("DROP DATABASE divided")
}
