package identity

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/need"
)

func TestANewIncarnationIsSavedOnAFullDisk(t *testing.T) {
	h, b := Home{State: t.TempDir()}, arbiter.Boot{Node: "db1"}
	if err := syscall.Mount("tmpfs", h.State, "tmpfs", 0, "size=64k"); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	defer syscall.Unmount(h.State, syscall.MNT_DETACH)
	was := ""
	for _, cookie := range []string{"1", strings.Repeat("2", 20), "3"} { // the text grows, and shrinks
		now := origin{Boot: "boot", Kernel: "k", cookie: cookie}
		is, err := h.incarnation(b, now)
		if err != nil || is == was {
			t.Fatalf("%q after %q: %v", is, was, err)
		}
		if was, err = h.incarnation(b, now); err != nil || was != is {
			t.Fatalf("%q was not saved: %q, %v", is, was, err)
		}
		_ = os.WriteFile(filepath.Join(h.State, "junk"), make([]byte, 64<<10), 0o600) // it ends at the last byte
	}
}
