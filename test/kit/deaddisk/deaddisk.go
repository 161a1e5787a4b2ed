// Package deaddisk gives tests a disk that doesn't answer. A process that writes to it hangs in the
// kernel, no signal ends it, and its call takes effect when the disk is thawed.
package deaddisk

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

// New returns the directory of a frozen file system, which is thawed and removed when the test
// ends. It skips the test where none can be made.
func New(t testing.TB) (dir string, thaw func()) {
	t.Helper()
	need.Mounts(t)
	home := t.TempDir()
	dir = filepath.Join(home, "disk")
	const script = `mkdir disk && truncate -s 4M image && mkfs.ext4 -q image && mount -o loop image disk`
	mount := exec.Command("sh", "-c", script)
	mount.Dir, mount.Env = home, append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	if out, err := mount.CombinedOutput(); err != nil {
		need.Missing(t, "needs a loop device with ext4: %v: %s", err, out)
	}
	run := func(script string) error {
		c := exec.Command("sh", "-c", script, dir)
		c.Env = mount.Env
		return c.Run()
	}
	thaw = func() { _ = run(`fsfreeze -u "$0"`) } // it fails when the disk is thawed already
	t.Cleanup(func() {
		thaw()
		if err := run(`umount -l "$0"`); err != nil {
			t.Errorf("unmount of %s: %v", dir, err)
		}
	})
	if err := run(`fsfreeze -f "$0"`); err != nil {
		need.Missing(t, "needs fsfreeze: %v", err)
	}
	return dir, thaw
}

// Mkdir is for a shell script: it makes the directory "late" on the disk in the background, and
// goes on when that call hangs. The process's number is in $!.
func Mkdir(dir string) string {
	return "mkdir " + dir + "/late & until grep -Eq 'percpu_rwsem|start_write|want_write' /proc/$!/wchan; do sleep 0.01; done"
}

// Hang returns a context, and a script that ends it by hanging on the disk.
func Hang(t testing.TB, dir string) (context.Context, string) {
	hangs := filepath.Join(t.TempDir(), "hangs")
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for _, err := os.Stat(hangs); err != nil && ctx.Err() == nil; _, err = os.Stat(hangs) {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	return ctx, Mkdir(dir) + "; touch " + hangs + "; wait"
}
