package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIdentityOutlivesTheProcessAndNotTheState(t *testing.T) {
	dir := t.TempDir()
	first, err := Identity("db1", dir, "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	again, err := Identity("db1", dir, "boot-1")
	if err != nil || again != first {
		t.Errorf("a restart is %v, %v, want %v", again, err, first)
	}
	other, err := Identity("db1", t.TempDir(), "boot-1")
	if err != nil || other == first || other.Kernel != "boot-1" {
		t.Errorf("with another state directory it is %v, %v", other, err)
	}
	if real, err := Identity("db1", dir, ""); err != nil || real.Kernel == "" {
		t.Errorf("the kernel's own: %v, %v", real, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "incarnation.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Identity("db1", dir, ""); err == nil || !strings.Contains(err.Error(), "delete it") {
		t.Errorf("a damaged file: %v", err)
	}
}
