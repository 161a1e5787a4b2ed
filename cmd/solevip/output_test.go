package main

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
)

func TestErrorsComeWithWhatHelps(t *testing.T) {
	for name, tt := range map[string]struct {
		err  error
		want string
	}{
		"nobody listens":           {fmt.Errorf("%w at a socket", api.ErrNoDaemon), startHint(app.SystemdRuns())},
		"a frozen daemon":          {fmt.Errorf("%w: no answer", api.ErrHangs), "restart the daemon"},
		"the socket is root's":     {fmt.Errorf("%w (%w)", api.ErrNoDaemon, fs.ErrPermission), "run this command as root; members of group solevip"},
		"run by an ordinary user":  {fmt.Errorf("mkdir /var/lib/solevip: %w", fs.ErrPermission), "run this command as root"},
		"the daemon's own hint":    {&api.Error{What: "no", Hint: "look there"}, "look there"},
		"what explains itself":     {errors.New("no"), ""},
		"the daemon knows no hint": {&api.Error{What: "no"}, ""},
	} {
		if got := hintOf(tt.err).Text; !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

func TestTheHintStartsTheDaemonAsThisMachineDoes(t *testing.T) {
	for systemd, want := range map[bool]string{true: "start the daemon with systemctl start solevip,", false: "start the daemon with solevip run,"} {
		if got := startHint(systemd); !strings.HasPrefix(got, want) {
			t.Errorf("systemd %v: %q, want %q", systemd, got, want)
		}
	}
}
