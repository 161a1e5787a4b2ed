// Package memdir provides temporary directories in memory. A test in virtual time writes and syncs
// thousands of files, and would spend most of its real time waiting for the disk.
package memdir

import (
	"os"
	"testing"
)

// New is like t.TempDir, which it falls back to if there is no /dev/shm. Keep the contents small,
// and run no programs from there: a container's /dev/shm has 64 MB and is mounted with noexec.
func New(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "solevip-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
