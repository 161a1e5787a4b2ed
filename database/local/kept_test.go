package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func put(t *testing.T, text string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(text), 0o600))
	}
}

func holds(t *testing.T, want string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if text, err := os.ReadFile(path); string(text) != want {
			t.Errorf("%s is %q, %v; want %q", path, text, err, want)
		}
	}
}

// TestOldDataAreKept: however the disks are arranged, and wherever the daemon is killed, the old
// data end up whole beside the new ones, and are reported.
func TestOldDataAreKept(t *testing.T) {
	plain := func(t *testing.T, _, folder string) { must(t, os.Mkdir(folder, 0o700)) }
	link := func(t *testing.T, disk, folder string) { must(t, os.Symlink(disk, folder)) }
	linkToOtherDisk := func(t *testing.T, disk, folder string) {
		mount(t, disk, disk+"-mounted")
		must(t, os.Mkdir(disk+"/below", 0o700))
		link(t, disk+"-mounted/below", folder)
	}
	retired := func(e Exchange) string {
		name, _ := os.ReadFile(e.order())
		return filepath.Join(e.Data, e.insidePrefix()+string(name))
	}
	for layout, disks := range map[string]struct {
		data, log func(*testing.T, string, string)
	}{
		"one disk": {plain, plain}, "linked data": {linkToOtherDisk, plain}, "mounted data": {mount, plain},
		"linked log": {plain, link}, "mounted log": {plain, mount}, "both mounted": {mount, mount},
	} {
		for when, done := range map[string]func(e Exchange) error{
			"killed after the exchange":     func(Exchange) error { return nil },
			"killed after the first rename": func(e Exchange) error { return os.Rename(e.old(), retired(e)) },
			"not killed":                    Exchange.Forget,
		} {
			t.Run(layout+", "+when, func(t *testing.T) {
				root := t.TempDir()
				e := Exchange{Data: root + "/data", Vital: "global", Linked: "wal"}
				plain(t, "", root+"/disk1")
				plain(t, "", root+"/disk2")
				disks.data(t, root+"/disk1", e.Data)
				disks.log(t, root+"/disk2", e.Data+"/wal")
				put(t, "old", e.Data+"/global/control", e.Data+"/wal/log")
				put(t, "new", e.Fresh()+"/global/control", e.Fresh()+"/wal/log")
				for _, step := range []func() error{e.Adopt, e.KeepOld, e.Do, func() error { return done(e) }, e.Begin} {
					must(t, step())
				}
				if found := e.Kept(); len(found) != 1 || found[0].Breaks || found[0].Warns || !strings.Contains(found[0].Text, "old data") {
					t.Errorf("reported: %+v", found)
				}
				must(t, e.MoveKeptOut())
				kept := e.keptPaths()
				if len(kept) != 1 || !strings.Contains(filepath.Base(kept[0]), besideInfix) || strings.HasPrefix(kept[0], e.Data+"/") {
					t.Fatalf("kept: %v", kept)
				}
				holds(t, "old", kept[0]+"/global/control", kept[0]+"/wal/log")
				must(t, os.RemoveAll(kept[0]))
				holds(t, "new", e.Data+"/global/control", e.Data+"/wal/log")
				if left := append(withPrefix(e.Data, "."), withPrefix(e.Data+"/wal", ".")...); left != nil || e.Kept() != nil {
					t.Errorf("left over: %v, %v", left, e.Kept())
				}
			})
		}
	}
}

func TestLaterCopiesLeaveKeptDataAlone(t *testing.T) {
	e := Exchange{Data: t.TempDir() + "/data[1]", Vital: "mysql"}
	put(t, "first", e.Data+"/mysql")
	for _, text := range []string{"second", "third"} {
		must(t, e.Begin())
		put(t, text, e.Fresh()+"/mysql")
		must(t, e.KeepOld())
		must(t, e.Do())
	}
	must(t, e.Forget())
	kept := e.keptPaths()
	if len(kept) != 2 {
		t.Fatalf("kept: %v", kept)
	}
	holds(t, "first", kept[0]+"/mysql")
	holds(t, "second", kept[1]+"/mysql")
}
