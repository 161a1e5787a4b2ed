package local

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// withOtherDisk is an exchange that was adopted. Its certificate is a link, and attach puts its log
// on another disk.
func withOtherDisk(t *testing.T, attach func(t *testing.T, disk, folder string)) (e, there Exchange) {
	root := t.TempDir()
	e = Exchange{Data: root + "/data", Vital: "global", Linked: "wal", Own: []string{"*.crt"}}
	for path, text := range map[string]string{
		e.Data + "/global/control": "old", root + "/disk/log": "old", root + "/own.crt": "own",
		e.Fresh() + "/global/control": "new", e.Fresh() + "/wal/log": "new", e.Fresh() + "/server.crt": "the primary's",
	} {
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	attach(t, root+"/disk", e.Data+"/wal")
	must(t, os.Symlink(root+"/own.crt", e.Data+"/server.crt"))
	must(t, e.Adopt())
	return e, Exchange{Data: root + "/disk"}
}

func TestLinkedFolder(t *testing.T) {
	testOtherDisk(t, func(t *testing.T, _, folder string) { must(t, os.Symlink("../disk", folder)) })
}

func TestMountedFolder(t *testing.T) {
	testOtherDisk(t, mount)
}

func mount(t *testing.T, disk, folder string) {
	runtime.LockOSThread() // the thread ends with the test, and its mounts with it
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	must(t, os.Mkdir(folder, 0o700))
	must(t, unix.Mount(disk, folder, "", unix.MS_BIND, ""))
	t.Cleanup(func() { must(t, unix.Unmount(folder, 0)) })
}

// testOtherDisk: the data and their log are both old or both new, and the log is on its disk.
func testOtherDisk(t *testing.T, attach func(t *testing.T, disk, folder string)) {
	for name, row := range map[string]struct {
		steps func(e, there Exchange) []error
		want  string
	}{
		"all goes well":               {func(e, _ Exchange) []error { return []error{e.Do(), e.Fix(), e.Forget()} }, "new"},
		"the copy doesn't start":      {func(e, _ Exchange) []error { return []error{e.Do(), e.Undo()} }, "old"},
		"it is given up":              {func(e, _ Exchange) []error { return []error{e.Discard()} }, "old"},
		"a crash comes between disks": {func(e, there Exchange) []error { return []error{there.Do(), e.Fix()} }, "old"},
		"a crash comes while the link is aside": {func(e, there Exchange) []error {
			return []error{there.Do(), os.Mkdir(e.leaving(), 0o700), e.move(e.Data, e.leaving(), false), e.Fix()}
		}, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			e, there := withOtherDisk(t, attach)
			for _, err := range row.steps(e, there) {
				must(t, err)
			}
			for _, path := range []string{e.Data + "/global/control", e.Data + "/wal/log", there.Data + "/log"} {
				if text, err := os.ReadFile(path); string(text) != row.want {
					t.Errorf("%s is %q, %v", path, text, err)
				}
			}
			if left, _ := filepath.Glob(filepath.Dir(e.Data) + "/*/.solevip*"); left != nil {
				t.Errorf("left over: %v", left)
			}
			if target, err := os.Readlink(e.Data + "/server.crt"); !strings.HasSuffix(target, "own.crt") {
				t.Errorf("the certificate is no link any more: %v", err)
			}
		})
	}
}
