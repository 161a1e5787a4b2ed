package mysql

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func (n *node) reports(code problem.Code) bool {
	return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool { return p.Code == code })
}

func TestDefaultDumpIsAGap(t *testing.T) {
	tier.Long(t)
	a, b, l := newPair(t, "")
	a.expect(b, l)
	other := newServer(t, "")
	must(t, other.Promote(other.ctx, false))
	reset := "RESET BINARY LOGS AND GTIDS" // it shares the template's GTIDs with the pair
	if other.probe.lastFacts().before(8, 2) {
		reset = "RESET MASTER"
	}
	other.do(reset, "CREATE DATABASE crm", "CREATE TABLE crm.c (id INT PRIMARY KEY)", "INSERT INTO crm.c VALUES (1)")

	a.check()
	a.do("INSERT INTO shop.orders VALUES (1, '')", "FLUSH BINARY LOGS", "INSERT INTO shop.orders VALUES (2, '')", "PURGE BINARY LOGS BEFORE '2100-01-01'")
	if a.reports(problem.WritesLeftOut) || b.reports(problem.WritesLeftOut) {
		t.Fatalf("a purge counts as a gap: %+v, %+v", a.check(), b.check())
	}

	signals := drivertest.NewSignalProbe(t, a.signalSubject())
	const load = `mysqldump --no-defaults -u root -S "$0" --databases crm | mysql --no-defaults -u root -S "$1"`
	if out, err := exec.Command("sh", "-c", load, other.o.Socket, a.o.Socket).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if p := a.problem("gtid_purged"); !p.Gap {
		t.Errorf("%+v", p)
	}
	signals.RestartDaemon()
	signals.Expect("a dump that a later daemon finds", "altered bypassed")
}

func TestSurveyFindsAndForgets(t *testing.T) {
	tier.Long(t)
	a := newServer(t, "")
	must(t, a.Promote(a.ctx, false))
	a.do("CREATE TABLE shop.old (n INT) ENGINE = MyISAM")
	free, _, err := local.Free(a.dir)
	must(t, err)
	a.write("data/sparse", "")
	must(t, os.Truncate(a.o.Data+"/sparse", int64(2*free)))
	cautions, err := a.Cautions(a.ctx, database.Plan{Data: true})
	if err != nil || len(cautions) != 1 || !strings.Contains(cautions[0].Remedy, "rebuild_command") {
		t.Errorf("db init warns of %+v, %v", cautions, err)
	}
	withBackup := *a.o
	if withBackup.HasBackup = true; (connections{&withBackup, a.host}).cloneRoom(a.ctx) != nil {
		t.Error("a rebuild_command needs no clone")
	}
	a.probe.tables.Expire()
	a.await("both are reported", func() bool { return a.reports(problem.CannotCopy) && a.reports(problem.UnsafeTables) })
	a.do("ALTER TABLE shop.old ENGINE = InnoDB")
	must(t, os.Remove(a.o.Data+"/sparse"))
	a.await("both are gone", func() bool { return !a.reports(problem.CannotCopy) && !a.reports(problem.UnsafeTables) })
}
