package tool

import (
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/private"
)

func TestOutputThatMayQuoteDataIsOnlyAttached(t *testing.T) {
	for name, row := range map[string]struct{ script, shown, attached string }{
		"a server's log":     {"echo 'DETAIL: Key (card)=(MARKER)'; exit 1", "status 1", "DETAIL: Key (card)=(MARKER)"},
		"a killed program":   {"echo 'STATEMENT: MARKER'; kill -9 $$", "killed", "STATEMENT: MARKER"},
		"a long output":      {"seq 100000; echo 'own: the end'; exit 1", "status 1: own: the end", ""},
		"a usual cause":      {"echo 'MARKER: No space left on device'; exit 1", "status 1: No space left on device", "MARKER: No space left on device"},
		"the program's word": {"echo 'own: bad password s3cr3t'; exit 2", "status 2: own: bad password ***", ""},
	} {
		err := Run(t.Context(), proc.Command{Path: "/bin/sh", Args: []string{"-c", row.script}}, regexp.MustCompile("^own: "), "s3cr3t")
		if err == nil || strings.Contains(err.Error(), "MARKER") || !strings.Contains(err.Error(), row.shown) || private.Of(err).Reveal() != row.attached {
			t.Errorf("%s: %v, with %q", name, err, private.Of(err).Reveal())
		}
	}
	if err := Control(t.Context(), "sh", "-c", "echo MARKER; exit 1"); err == nil || err.Error() != "sh -c: status 1" {
		t.Errorf("a control program: %v", err)
	}
}
