package room

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

func TestAGaugeFollowsBytesAndInodes(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4m,nr_inodes=40"); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	synctest.Test(t, func(t *testing.T) {
		g := &Gauge{Dir: dir}
		for _, row := range []struct {
			bytes, files int
			want         Level
		}{{0, 0, Enough}, {7 << 19, 0, Low}, {4 << 20, 0, None}, {0, 0, Enough}, {0, 30, Low}, {0, 40, None}} {
			_ = os.WriteFile(filepath.Join(dir, "large"), make([]byte, row.bytes), 0o600) // some don't fit
			for i := range row.files {
				_ = os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600)
			}
			time.Sleep(measureEvery)
			g.Read()
			synctest.Wait()
			if got, r := g.Read(); got != row.want {
				t.Errorf("%+v: level %d of %+v", row, got, r)
			}
		}
	})
}
