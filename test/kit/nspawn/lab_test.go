package nspawn

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestARemovalThatEndedEarlyCanBeFinished(t *testing.T) {
	dir := t.TempDir()
	state := `{"ID": "svsd-none", "Cgroup": "` + filepath.Join(t.TempDir(), "svsd-none") + `"}`
	busy := filepath.Join(dir, "shared")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(filepath.Join(dir, stateFile), []byte(state), 0o600))
	must(os.Mkdir(busy, 0o700))
	if err := syscall.Mount("tmpfs", busy, "tmpfs", 0, ""); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	down := func() error {
		l, err := Open(dir)
		if err != nil {
			return err
		}
		return l.Down()
	}
	first := down()
	must(syscall.Unmount(busy, 0))
	if first == nil {
		t.Fatal("the first removal reported no fault")
	}
	must(down())
	if exists(dir) {
		t.Error("the directory is left")
	}
}
