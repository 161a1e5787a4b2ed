package differences

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

func (l *lab) awaitSessions(count, condition string) {
	l.t.Helper()
	l.await(count+" sessions with "+condition, func() bool {
		return l.admin.get("SELECT COUNT(*) FROM information_schema.processlist "+
			"WHERE id <> CONNECTION_ID() AND "+condition) == count
	})
}

// GivesWay requires that a long read ends in the server when a client waits for it, or when it is
// cancelled, and that nothing of it is logged.
func GivesWay(t *testing.T, p Pair) {
	l, source := newLab(t, p), p.Primary.Source()
	// The read of this view would outlast the test.
	l.admin.do("CREATE DATABASE slow", "CREATE TABLE slow.t (a INT)", "INSERT INTO slow.t VALUES (1)",
		"CREATE VIEW slow.v AS SELECT a FROM slow.t WHERE a IN (SELECT COUNT(*) FROM "+numbers(1e15)+")")
	l.admin.do("SET GLOBAL log_output = 'TABLE', general_log = ON, slow_query_log = ON, long_query_time = 0")
	const reading = "info LIKE '%CRC32%'"
	read := func(ctx context.Context) (sums *[]verify.Sums, ended chan error) {
		sums, ended = new([]verify.Sums), make(chan error, 1)
		go func() {
			var err error
			piece := verify.Piece{Span: verify.Span{Table: table("slow", "v")}, Columns: []verify.Column{{Name: "a"}}}
			*sums, err = source.Sum(ctx, []verify.Piece{piece})
			ended <- err
		}()
		l.awaitSessions("1", reading)
		return sums, ended
	}

	sums, ended := read(t.Context())
	if work, err := p.Primary.Unfinished(t.Context()); len(work) > 0 || err != nil {
		t.Errorf("a switchover would wait for a read: %v, %v", work, err)
	}
	l.admin.do("SET lock_wait_timeout = 60", "ALTER TABLE slow.t ADD b INT")
	if l.must(<-ended); (*sums)[0].Skip != verify.Locked {
		t.Errorf("a read that gave way returns %+v", *sums)
	}

	ctx, cancel := context.WithCancel(t.Context())
	_, ended = read(ctx)
	if cancel(); !errors.Is(<-ended, context.Canceled) {
		t.Error("a cancelled read doesn't say so")
	}
	l.awaitSessions("0", reading)

	l.admin.do("SET GLOBAL general_log = OFF, slow_query_log = OFF, long_query_time = DEFAULT")
	for log, column := range map[string]string{"general_log": "argument", "slow_log": "sql_text"} {
		n := l.admin.get("SELECT COUNT(*) FROM mysql." + log + " WHERE " + column + " LIKE '%CRC32(CRC32%'")
		if n != "0" {
			t.Errorf("%s reads are in the %s", n, log)
		}
	}
	l.admin.do("DROP DATABASE slow")
}

// WaitsForUnloggedDDL requires that no object is described while a statement has changed it, but is
// not in the log yet.
func WaitsForUnloggedDDL(t *testing.T, p Pair) {
	l := newLab(t, p)
	l.admin.do("CREATE DATABASE ddl", "CREATE TABLE ddl.t (a INT)", "CREATE TABLE ddl.free (a INT)",
		"CREATE TRIGGER ddl.g AFTER INSERT ON ddl.t FOR EACH ROW DO 1")
	requireLocked := func(name verify.Name) {
		t.Helper()
		if d := l.describe(name); d.Skip != verify.Locked {
			t.Errorf("%s is described as %+v", name, d)
		}
	}

	l.admin.do("DO GET_LOCK('ddl', 0)")
	created := l.connect(p.Primary, "root").begin("CREATE TABLE ddl.made SELECT GET_LOCK('ddl', 600) AS a")
	l.awaitSessions("1", "state = 'User lock'")
	requireLocked(table("ddl", "made"))
	if d := l.describe(table("ddl", "free")); !d.Exists || d.Skip != "" {
		t.Errorf("another table is described as %+v", d)
	}
	l.requireDifferences(l.compare("ddl"))
	l.admin.do("DO RELEASE_LOCK('ddl')")
	l.must(<-created)

	locker := l.connect(p.Primary, "root")
	locker.do("LOCK TABLES ddl.t WRITE")
	result := l.compare("ddl")
	if len(result.Skipped) != 1 || result.Skipped[0] != (verify.Skipped{Name: table("ddl", "t"), Why: verify.Locked}) {
		t.Errorf("with a locked table, the result is %+v", result)
	}
	dropped := l.connect(p.Primary, "root").begin("DROP DATABASE ddl")
	l.awaitSessions("1", "info = 'DROP DATABASE ddl' AND state LIKE 'Waiting%'")
	requireLocked(verify.Name{Kind: verify.KindView, Schema: "ddl", Name: "gone"})
	locker.do("UNLOCK TABLES")
	l.must(<-dropped)
	if d := l.describe(table("ddl", "t")); d.Exists || d.Skip != "" {
		t.Errorf("a dropped table is described as %+v", d)
	}
}

// DatesEachDefinition requires that every statement that may give a replica other rows renews
// [verify.Times.Defined].
func DatesEachDefinition(t *testing.T, p Pair) {
	l := newLab(t, p)
	l.admin.do("CREATE DATABASE dated", "USE dated")
	var cases [][2]string // a table, and its change
	for kind, options := range map[string]string{
		"plain": "", "parted": "PARTITION BY HASH (id) PARTITIONS 2", "myisam": "ENGINE = MyISAM",
	} {
		for name, change := range map[string]string{
			"added": "ADD b INT DEFAULT 1", "copied": "MODIFY a BIGINT", "rebuilt": "ADD b INT FIRST, FORCE",
		} {
			l.admin.do("CREATE TABLE " + kind + name + " (id INT PRIMARY KEY, a INT) " + options)
			cases = append(cases, [2]string{kind + name, change})
		}
	}
	made := l.admin.get("SELECT UNIX_TIMESTAMP() + 1")
	l.await("a second has passed", func() bool { return l.admin.get("SELECT UNIX_TIMESTAMP() > "+made) == "1" })
	for _, c := range cases {
		before := l.describe(table("dated", c[0])).Times
		l.admin.do(strings.Join([]string{"ALTER TABLE", c[0], c[1]}, " "))
		if after := l.describe(table("dated", c[0])).Times; before.Defined == 0 || after.Defined <= before.Defined {
			t.Errorf("%v changes the times from %+v to %+v", c, before, after)
		}
	}
	l.admin.do("DROP DATABASE dated")
}
