//go:build linux

package postgresql

import (
	"log/slog"
	"os"
	"strings"
	"testing"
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
		s := &Server{o: Options{Unit: "db.service", Data: dir}}
		err := s.startUnit(t.Context())
		verbs, _ := os.ReadFile(dir + "/verbs")
		if got := strings.Join(strings.Fields(string(verbs)), " "); err != nil || got != want {
			t.Errorf("a unit that is %s gets %q, not %q: %v", state, got, want, err)
		}
	}
}

func TestAStartThatIsJoinedKeepsItsLimits(t *testing.T) {
	dir := t.TempDir()
	overridden := "max_connections = 200" + overrideMark
	// The first start is the one that is joined. It notes the settings that its server would read.
	script := "#!/bin/sh\ncd " + dir + "\nif [ $1 = is-active ]; then [ -e read ] || echo activating; exit; fi\n" +
		"[ -e read ] || cp " + settingsFile + " read\nexit 1\n"
	for name, text := range map[string]string{"systemctl": script, settingsFile: overridden} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	s := &Server{o: Options{Unit: "db.service", Data: dir, Log: slog.New(slog.DiscardHandler)}}
	err := s.launchWithLimits(t.Context())
	if read, _ := os.ReadFile(dir + "/read"); string(read) != overridden {
		t.Errorf("the server reads %q: %v", read, err)
	}
}
