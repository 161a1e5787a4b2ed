package remote_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
)

func TestAClusterIsToldOfAnArbitersFullDisk(t *testing.T) {
	small := t.TempDir()
	if err := syscall.Mount("tmpfs", small, "tmpfs", 0, "size=4m"); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	defer syscall.Unmount(small, syscall.MNT_DETACH)
	virtual(t, shortTTL, func(t *testing.T, q *quorum) {
		name, junk := q.names[0], filepath.Join(small, "junk")
		dir := filepath.Join(q.dir, name)
		q.stop(name)
		for _, err := range []error{os.CopyFS(small, os.DirFS(dir)), os.RemoveAll(dir), os.Symlink(small, dir)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		q.start(name)
		l := q.guest("shop", "db1")
		propose(t, l, arbiter.Register{Boot: boot("db1")})
		until(t, "all arbiters", func() bool { return len(l.Status().Problems) == 0 })

		_ = os.WriteFile(junk, make([]byte, 4<<20), 0o600) // it ends at the last byte
		until(t, "the full disk", func() bool { return hasProblem(l, problem.StateDiskFull) && !l.Status().Seats[0].Reached })
		for range 100 {
			propose(t, l, arbiter.Renew{Boot: boot("db1")})
			time.Sleep(guestTTL / 40)
		}
		if err := os.Remove(junk); err != nil {
			t.Fatal(err)
		}
		until(t, "the vote's return", func() bool { return len(l.Status().Problems) == 0 && l.Status().Seats[0].Reached })
		q.kill(q.names[1])
		propose(t, l, arbiter.Register{Boot: boot("db1")})
	})
}
