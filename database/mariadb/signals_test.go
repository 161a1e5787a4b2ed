package mariadb

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func (n *node) signalSubject() drivertest.SignalSubject {
	return drivertest.SignalSubject{
		Client: n.client,
		NewDriver: func() database.Driver {
			s, err := New(*n.o)
			must(n.t, err)
			n.t.Cleanup(s.Stop)
			return s
		},
		SetUnlogged: func(d database.Driver) {
			ctx := n.ctx()
			must(n.t, d.(*Server).probe.db.withSession(ctx, func(c *session) error {
				return c.Discreetly(ctx, func() error { return c.Exec(ctx, "ALTER USER app@localhost ACCOUNT UNLOCK") })
			}))
		},
	}
}

func (n *node) startWritable() *node {
	must(n.t, n.Start(n.ctx(), database.Primary))
	must(n.t, n.Promote(n.ctx(), false))
	return n
}

func TestSignals(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1).startWritable()
	for _, story := range drivertest.SignalStories {
		t.Run(story.Name, func(t *testing.T) { story.Play(drivertest.NewSignalProbe(t, n.signalSubject())) })
	}
	t.Run("SET STATEMENT among many other digests", func(t *testing.T) {
		p, app := drivertest.NewSignalProbe(t, n.signalSubject()), n.client("app")
		p.Do(app, "USE shop")
		for round := range 5 { // together they would fill the table
			for i := range 500 {
				p.Do(app, fmt.Sprintf("DELETE t%d_%d FROM shop.orders t%[1]d_%[2]d WHERE id < 0", round, i))
			}
			p.Expect("an application's statements", "")
			p.Script("SET STATEMENT sql_log_bin = 0 FOR DELETE FROM shop.orders LIMIT 1")
			p.Expect("one unlogged statement", "bypassed")
		}
	})
}

func TestSignalsWithAnOperatorsPerformanceSchema(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newPlain(t, "a", "log_bin = binlog\nperformance_schema = ON").startWritable()
	if steps := n.installer.optionFile.instrumentSteps(n.ctx(), n.facts()); len(steps) > 0 {
		t.Errorf("db init would %s", steps[0].Text)
	}
	p, db := drivertest.NewSignalProbe(t, n.signalSubject()), n.client("root")
	p.Script("SET sql_log_bin = 0", "FLUSH ERROR LOGS")
	p.Expect("a harmless SET", "")
	p.Do(db, "SET sql_log_bin = 0")
	p.Expect("a SET alone", "")
	p.Do(db, "ROW")
	p.Expect("a write", "bypassed loader")
	p.Expect("a pause", "loader")
	p.End(db)
	p.Expect("the session's end", "bypassed")
}

func (n *node) facts() facts {
	f, err := n.probe.db.facts(n.ctx())
	must(n.t, err)
	return f
}

func (n *node) awaitNote(code problem.Code, words string) {
	n.t.Helper()
	n.await("it reports "+words, func() bool {
		return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool {
			return p.Code == code && !p.Warns && strings.Contains(p.Text+p.Remedy, words)
		})
	})
}

func TestAServerOfAnEarlierReleaseShowsRestoresAndThenSets(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newPlain(t, "a", "log_bin = binlog").startWritable()
	p, loader := drivertest.NewSignalProbe(t, n.signalSubject()), n.client("root")
	drivertest.LongAlter(p)
	p.Do(loader, "SET sql_log_bin = 0", "USE shop", "TRUNCATE orders")
	p.Expect("the start of a restore", "altered loader")
	p.Do(loader, "ROW")
	p.Expect("its rows", "loader")
	p.End(loader)
	p.Expect("its end", "altered")
	p.Expect("a reading that has reported it", "")

	n.awaitNote(problem.BeingFixed, "performance_schema")
	must(t, n.Fix(n.ctx()))
	n.awaitNote(problem.SignalOff, "restart the standby's server first")
	must(t, n.Kill(n.ctx()))
	n.startWritable()
	p.Expect("a restart", "restarted")
	p.Script("SET sql_log_bin = 0", "ROW")
	p.Expect("an unlogged write", "bypassed")
	if problems := text(n.check()); strings.Contains(problems, "performance_schema") {
		t.Error(problems)
	}
}

func TestAnOperatorMayKeepPerformanceSchemaOff(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newPlain(t, "a", "log_bin = binlog\nperformance-schema = 0").startWritable()
	must(t, n.Fix(n.ctx()))
	if _, err := os.Stat(n.installer.optionFile.instrumentsPath()); err == nil || wantsInstruments(n.ctx(), n.facts()) {
		t.Error("solevip wants to turn it on")
	}
}
