package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestARebuildLeavesTheServersLog(t *testing.T) {
	e := Exchange{Data: t.TempDir()}
	e.Logs = []string{e.Relative("./db.err")}
	log := filepath.Join(e.Data, "db.err")
	err := errors.Join(os.WriteFile(log, []byte("own"), 0o600), os.Mkdir(e.Fresh(), 0o700),
		os.WriteFile(filepath.Join(e.Fresh(), "db.err"), []byte("the primary's"), 0o600), e.Do(), e.Forget())
	if text, _ := os.ReadFile(log); err != nil || string(text) != "own" {
		t.Errorf("the log is %q: %v", text, err)
	}
}
