package mysql

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// The main file is a link without a last line break, and its directory has another server's option.
func TestAMainFileWithoutIncludesGetsOnlyTheSchedulersFile(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newServer(t, "")
	n.do("RESET PERSIST event_scheduler")
	text, err := os.ReadFile(n.dir + "/my.cnf")
	must(t, err)
	own, _, _ := strings.Cut(string(text), "!includedir")
	must(t, os.WriteFile(n.dir+"/own.cnf", []byte(strings.TrimSpace(own)), 0o600))
	must(t, os.Remove(n.dir+"/my.cnf"))
	must(t, os.Symlink("own.cnf", n.dir+"/my.cnf"))
	must(t, os.Mkdir(n.dir+"/my.cnf.d", 0o700))
	n.write("my.cnf.d/server.cnf", "[mysqld]\naria_block_size = 8192\n")
	schedulerAfterRestart := func() string {
		must(t, n.host.Stop(n.ctx))
		n.start()
		return n.get("@@event_scheduler")
	}

	file := findSchedulerFile(&Options{}, n.dir)
	for _, step := range file.steps() {
		if file.isInPlace() {
			t.Errorf("the file counts as read before the step %q", step.Text)
		}
		must(t, step.Do(n.ctx))
	}
	if !file.isInPlace() || len(file.steps()) > 0 {
		t.Errorf("these steps are left: %v", file.steps())
	}
	if info, err := os.Stat(n.dir + "/my.cnf"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the main file is now %v, %v", info, err)
	}
	if got := schedulerAfterRestart(); got != "OFF" {
		t.Errorf("with the file, the scheduler is %s", got)
	}
	must(t, os.Remove(file.path)) // as db detach does
	if got := schedulerAfterRestart(); got != "ON" {
		t.Errorf("without the file, the scheduler is %s", got)
	}
}

func TestEarlyEventsAreReportedWhereNoFileCanBeWritten(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newServer(t, "")
	must(t, n.Promote(n.ctx, false))
	n.do("RESET PERSIST event_scheduler", "CREATE EVENT shop.tick ON SCHEDULE EVERY 1 DAY DO DO 1")
	o := *n.o
	o.Settings = "" // so only the control program knows the option files
	p := &probe{o: &o, db: n.db}
	if !schedulerMayStartEarly(&o, facts{set: map[string]string{"event_scheduler": "ON"}}) {
		t.Error("the events are not looked for")
	}
	found, err := p.checkEarlyEvents(n.ctx)
	if err != nil || len(found) != 1 || found[0].Code != problem.WritableReplica || found[0].Verb != "" ||
		!found[0].Warns {
		t.Errorf("got %+v, %v", found, err)
	}
	n.do(persistScheduler)
	if found, err := p.checkEarlyEvents(n.ctx); err != nil || len(found) > 0 {
		t.Errorf("after the manual's step: %+v, %v", found, err)
	}
}
