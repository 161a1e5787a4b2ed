package postgresql

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestHowAUnitWithoutAServerIsStarted(t *testing.T) {
	for state, want := range map[string]string{
		"inactive":   "start",
		"active":     "restart",
		"activating": "start start", // the first one joins a start whose server has ended
	} {
		dir := t.TempDir()
		script := "#!/bin/sh\nif [ $1 = is-active ]; then echo " + state + "; else echo $1 >>" + dir + "/verbs; fi\n"
		if err := os.WriteFile(dir+"/systemctl", []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
		s := assemble(&instance{o: Options{Unit: "db.service", Data: dir}})
		err := s.process.startUnit(t.Context())
		verbs, _ := os.ReadFile(dir + "/verbs")
		if got := strings.Join(strings.Fields(string(verbs)), " "); err != nil || got != want {
			t.Errorf("a unit that is %s gets %q, not %q: %v", state, got, want, err)
		}
	}
}

func TestAStartThatIsJoinedKeepsItsLimits(t *testing.T) {
	dir := t.TempDir()
	overridden := "max_connections = 200" + limits.Mark
	// The first start is the one that is joined. It notes the settings that its server would read.
	script := "#!/bin/sh\ncd " + dir + "\nif [ $1 = is-active ]; then [ -e read ] || echo activating; exit; fi\n" +
		"[ -e read ] || cp " + datadir.SettingsFile + " read\nexit 1\n"
	for name, text := range map[string]string{"systemctl": script, datadir.SettingsFile: overridden} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	s := assemble(&instance{o: Options{Unit: "db.service", Data: dir, Log: slog.New(slog.DiscardHandler)}})
	s.pg.programs = install.New(install.Options{Data: s.pg.data()})
	err := s.process.launchWithLimits(t.Context())
	if read, _ := os.ReadFile(dir + "/read"); string(read) != overridden {
		t.Errorf("the server reads %q: %v", read, err)
	}
}

// A former primary may follow while its unit starts. The unit's last command then runs during a
// step.
func TestAFormerPrimaryFollowsWhileItsUnitStarts(t *testing.T) {
	tier.Lab(t)
	a := newNode(t, "a", "restore_command = 'false'")
	a.promote()
	must(t, a.Demote(a.ctx(), true))
	a.awaitBackground()
	must(t, writeProgram(a.dir+"/systemctl", "#!/bin/sh\n[ $1 = start ] || exit 0\ntouch "+a.dir+"/asked\nexec sleep 1000\n"))
	t.Setenv("PATH", a.dir+":"+os.Getenv("PATH"))
	a.pg.o.Control, a.pg.o.Unit = "", "db.service"
	started := make(chan error, 1)
	go func() { started <- a.Start(a.ctx(), database.Replica) }()
	a.awaitFile(a.dir + "/asked")
	must(t, exec.Command(a.dir+"/control").Run())
	must(t, <-started)

	must(t, a.conns.with((*session).pauseArchive)(a.ctx()))
	paused, _ := a.pg.autoconf().LineFor("restore_command")
	must(t, a.RestoreLimits(a.ctx()))
	if now, _ := a.pg.autoconf().LineFor("restore_command"); now != paused {
		t.Errorf("the unit has removed the step's line %q", paused)
	}
}

func TestAnotherServerAtTheSocketIsLeftAlone(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	o := a.pg.o
	o.Data = a.dir + "/other"
	must(t, errors.Join(os.Mkdir(o.Data, 0o700), os.Chown(o.Data, a.pg.uid, -1)))
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	if _, err := s.Setup(a.ctx(), database.Plan{Data: true}); err == nil || !strings.Contains(err.Error(), "database.data") {
		t.Errorf("setup: %v", err)
	}
	if s.Demote(a.ctx(), false) == nil || s.Kill(a.ctx()) == nil || s.Check(a.ctx()).Process == dbstate.ProcessGone {
		t.Error("the server counts as demoted or down")
	}
	if !a.check().Writable {
		t.Error("the other server was demoted")
	}
}
