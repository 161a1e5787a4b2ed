package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIdentityOutlivesTheProcessAndNotTheState(t *testing.T) {
	dir := t.TempDir()
	first, err := Home{State: dir}.Identity("db1", "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	again, err := Home{State: dir}.Identity("db1", "boot-1")
	if err != nil || again != first {
		t.Errorf("a restart is %v, %v, want %v", again, err, first)
	}
	other, err := Home{State: t.TempDir()}.Identity("db1", "boot-1")
	if err != nil || other == first || other.Kernel != "boot-1" {
		t.Errorf("with another state directory it is %v, %v", other, err)
	}
	if real, err := (Home{State: dir}).Identity("db1", ""); err != nil || real.Kernel == "" {
		t.Errorf("the kernel's own: %v, %v", real, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "incarnation.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := (Home{State: dir}).Identity("db1", ""); err == nil || !strings.Contains(err.Error(), "delete it") {
		t.Errorf("a damaged file: %v", err)
	}
}
