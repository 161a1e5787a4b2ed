package local

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestWhenADiskIsFull(t *testing.T) {
	for name, row := range map[string]struct {
		diskSpace
		isLow, isFull bool
	}{
		"half of it is free":               {diskSpace{free: 5 << 30, size: 10 << 30}, false, false},
		"a twentieth is free":              {diskSpace{free: 1 << 30, size: 20 << 30}, true, false},
		"a segment of the log doesn't fit": {diskSpace{free: 15 << 20, size: 10 << 30}, true, true},
		"no file can be made":              {diskSpace{free: 5 << 30, size: 10 << 30, noInodes: true}, false, true},
		"it tells no size":                 {diskSpace{}, false, false},
	} {
		if row.low() != row.isLow || row.full() != row.isFull {
			t.Errorf("%s: low %v, full %v", name, row.low(), row.full())
		}
	}
}

func TestDisksThatTakeNoWritesAreFound(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	expect := func(when string, want error) {
		t.Helper()
		if err := TestDisks(t.Context(), []string{dir}); !errors.Is(err, want) {
			t.Errorf("%s: %v, not %v", when, err, want)
		}
	}
	expect("with room", nil)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the test left %v", left)
	}
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 4<<20-64<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("with room for a block, and for no table", syscall.ENOSPC)
	if err := errors.Join(os.Remove(filler), syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, "")); err != nil {
		t.Fatal(err)
	}
	expect("read-only", syscall.EROFS)
}
