package mysql

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
)

// The drop-in kills the server only when solevip could not make its stop safe.
func TestDropIn(t *testing.T) {
	for program, want := range map[string]string{"true": "terminated", "false": "killed"} {
		path := t.TempDir() + "/solevip.conf"
		if p := unitProblems("mysql.service", path); len(p) != 1 || !p[0].Breaks {
			t.Errorf("without the drop-in: %v", p)
		}
		text := dropIn(unit.Unit{Name: "mysql.service", Notes: t.TempDir()}, database.Plan{Program: program, Group: "orders", RunDir: "/run/solevip", File: "/etc/solevip.yaml", Node: "db1"})
		must(t, os.WriteFile(path, []byte(text), 0o600))
		if p := unitProblems("mysql.service", path); p != nil {
			t.Errorf("with the drop-in: %v", p)
		}

		server := exec.CommandContext(t.Context(), "sleep", "3600")
		must(t, server.Start())
		_, line, _ := strings.Cut(text, "ExecStop=+")
		stop := exec.Command("sh", "-c", strings.ReplaceAll(line, "$$", "$"))
		stop.Env = append(os.Environ(), fmt.Sprint("MAINPID=", server.Process.Pid))
		must(t, stop.Run())
		server.Process.Signal(syscall.SIGTERM)
		fails(t, server.Wait(), want)
	}
}
