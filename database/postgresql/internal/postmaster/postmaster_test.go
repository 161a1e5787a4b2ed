package postmaster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestAPidFileThatIsALinkIsNotRead(t *testing.T) {
	data, other := t.TempDir(), filepath.Join(t.TempDir(), "other")
	if got := Of(data).Process(); got != dbstate.ProcessGone {
		t.Errorf("without a pid file the process is %d", got)
	}
	if err := errors.Join(os.WriteFile(other, []byte("4711\n"), 0o600), os.Symlink(other, filepath.Join(data, "postmaster.pid"))); err != nil {
		t.Fatal(err)
	}
	if id, _, err := Of(data).pidFile(); id != 0 || err == nil {
		t.Errorf("it reads as %d, %v", id, err)
	}
	if got := Of(data).Process(); got != dbstate.ProcessUnknown {
		t.Errorf("the process is %d", got)
	}
}

func TestOnlyALoggedInTCPSessionServesAClient(t *testing.T) {
	for title, want := range map[string]bool{
		"postgres: 15/main: app shop 10.0.0.9(41234) idle ":                  true,
		"postgres: app shop fd00::9(41234) INSERT waiting for 0/3 ":          true,
		"postgres: app shop 10.0.0.9(41234) startup ":                        false,
		"postgres: app shop 10.0.0.9(41234) authentication ":                 false,
		"postgres: postgres postgres [local] idle ":                          false,
		"postgres: walsender solevip_replica 10.0.0.2(41234) streaming 0/3 ": false,
		"postgres: checkpointer ":                                            false,
	} {
		if servesClient(title) != want {
			t.Errorf("%q: want %v", title, want)
		}
	}
}
