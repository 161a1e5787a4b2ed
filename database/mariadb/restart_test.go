package mariadb

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestSetupThatEndsHalfWay: until the last step, the server takes writes, also after a restart.
func TestSetupThatEndsHalfWay(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newPlain(t, "a", "")
	must(t, a.Start(a.ctx(), database.Primary))
	a.do("SET GLOBAL read_only = OFF", "SET GLOBAL event_scheduler = ON", "CREATE TABLE shop.carts (id INT) ENGINE = MEMORY")
	plan := Plan{Group: "orders", Data: true, ID: 10}
	if cautions, err := a.Cautions(a.ctx(), plan); err != nil || !strings.Contains(text(dbstate.State{Problems: cautions}), "shop.carts") {
		t.Errorf("cautions: %v, %v", cautions, err)
	}
	contents, err := a.Contents(a.ctx())
	if err != nil || !slices.ContainsFunc(contents, func(c database.Content) bool { return c.Name == "shop" && c.Bytes > 0 }) {
		t.Errorf("contents: %v, %v", contents, err)
	}
	if steps, err := a.Setup(a.ctx(), Plan{Managed: true, Replaced: true}); err != nil || len(steps) != 2 {
		t.Errorf("a server that gets a copy needs only its option files: %v, %v", steps, err)
	}

	steps, err := a.Setup(a.ctx(), plan)
	must(t, err)
	write, restart, last := steps[0], steps[2], steps[len(steps)-1]
	must(t, write.Do(a.ctx()))
	must(t, os.WriteFile(a.o.Settings, []byte("[mariadbd]\nlog_bin = /nowhere/binlog\n"), 0o644))
	if err := restart.Do(a.ctx()); err == nil {
		t.Fatal("the server starts with a broken setting")
	}
	must(t, restart.Undo(a.ctx()))
	if !a.check().Writable || a.get("SELECT @@event_scheduler") != "ON" {
		t.Fatal("a restart that failed isn't taken back")
	}

	for _, step := range steps {
		must(t, step.Do(a.ctx()))
	}
	must(t, last.Undo(a.ctx()))
	must(t, a.host.Stop(a.ctx()))
	must(t, tool.Control(a.ctx(), a.o.Control, "start"))
	a.await("it starts by itself", func() bool { return a.check().Up })
	if !a.check().Writable || a.get("SELECT @@log_bin") != "1" {
		t.Error("it starts closed, or without the new settings")
	}
}

func TestFormerSettingsFileIsMoved(t *testing.T) {
	dir := t.TempDir()
	s := &optionFile{o: &Options{Settings: dir + "/" + settingsName}}
	kept := []string{"server_id = 7", "read_only = ON", "log_bin = binlog", "binlog_expire_logs_seconds = 86400", "bind_address = *", "max_connections = 500"}
	former := settingsHead + strings.Join(kept, "\n") + "\n"
	must(t, os.WriteFile(dir+"/"+formerName, []byte(former), 0o644))
	if s.path() != dir+"/"+formerName {
		t.Errorf("the file in force is %s", s.path())
	}
	plan := func() []database.Step {
		f := facts{set: map[string]string{"server_id": "7", "log_bin": "ON", "log_bin_basename": "/data/binlog", "bind_address": "*"}}
		file := s.read()
		return file.write(append(wanted(Plan{}, f, file), startsReadOnly))
	}
	move := plan()[0]
	must(t, move.Do(t.Context()))
	now, _ := os.ReadFile(s.o.Settings)
	for _, line := range kept {
		if strings.Count(string(now), "\n"+line+"\n") != 1 {
			t.Errorf("%q isn't once in\n%s", line, now)
		}
	}
	if _, err := os.Stat(dir + "/" + formerName); err == nil || len(plan()) > 0 {
		t.Error("the former file stays, or something is left to do")
	}
	must(t, move.Undo(t.Context()))
	if now, _ := os.ReadFile(s.path()); string(now) != former {
		t.Errorf("taken back:\n%s", now)
	}
}

func TestLostOptions(t *testing.T) {
	for name, row := range map[string]struct {
		environment, argument string
		lost                  bool
	}{
		"the unit passes them on":     {"MYSQLD_OPTS=--init-rpl-role=SLAVE", "--init-rpl-role=SLAVE", false},
		"the unit drops them":         {"MYSQLD_OPTS=--init-rpl-role=SLAVE", "--user=mysql", true},
		"it was started before setup": {"MYSQLD_OPTS=", "--user=mysql", false},
	} {
		server := exec.Command("sh", "-c", "echo; read line", row.argument)
		server.Env = []string{row.environment}
		in, err := server.StdinPipe()
		must(t, err)
		out, err := server.StdoutPipe()
		must(t, err)
		must(t, server.Start())
		_, err = out.Read(make([]byte, 1)) // it runs
		must(t, err)
		if got := lostOptions(server.Process.Pid); got != row.lost {
			t.Errorf("%s: %v", name, got)
		}
		in.Close()
		_ = server.Wait() // read fails
	}
}
