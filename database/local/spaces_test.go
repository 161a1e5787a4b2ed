package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// withSpaces is an exchange that was adopted. The old data have the spaces 1 and 2, the new ones 2
// and 3. Space 2 is made by attach, and also has the files of another server.
func withSpaces(t *testing.T, attach func(t *testing.T, disk, folder string)) (e Exchange, root string) {
	root = t.TempDir()
	e = Exchange{Data: root + "/data", Vital: "global", Spaces: "spaces"}
	for _, dir := range []string{"disk", "three", "data/spaces"} {
		must(t, os.MkdirAll(filepath.Join(root, dir), 0o700))
	}
	attach(t, root+"/disk", root+"/two")
	put(t, "old", e.Data+"/global/control", root+"/one/V15/rows", root+"/two/V15/rows")
	put(t, "another server's", root+"/two/V14/rows")
	must(t, os.Symlink(root+"/one", e.Data+"/spaces/1"))
	must(t, os.Symlink(root+"/two", e.Data+"/spaces/2"))
	spaces := []Space{{ID: "2", Name: "two", Dir: root + "/two"}, {ID: "3", Name: "three", Dir: root + "/three"}}
	must(t, e.Prepare(Layout{Spaces: spaces, Prefix: "V15"}))
	put(t, "new", e.Fresh()+"/global/control", e.SpaceList()+"/two/V15/rows", e.Staged(spaces[1])+"/V15/rows")
	must(t, os.Mkdir(e.Fresh()+"/spaces", 0o700))
	for _, s := range spaces {
		must(t, e.Attach(s))
	}
	must(t, e.Adopt())
	must(t, e.KeepOld())
	return e, root
}

func TestSpacesAreExchangedWithTheData(t *testing.T) {
	plain := func(t *testing.T, _, folder string) { must(t, os.Mkdir(folder, 0o700)) }
	for layout, attach := range map[string]func(*testing.T, string, string){"a folder": plain, "a mount point": mount} {
		for name, row := range map[string]struct {
			steps func(e Exchange) []error
			want  string
		}{
			"all goes well":               {func(e Exchange) []error { return []error{e.Do(), e.Fix(), e.Forget(), e.MoveKeptOut()} }, "new"},
			"it is given up":              {func(e Exchange) []error { return []error{e.Discard()} }, "old"},
			"a crash comes between disks": {func(e Exchange) []error { return []error{e.disks()[0].Do(), e.Fix()} }, "old"},
			"the trial fails":             {func(e Exchange) []error { e.OnTrial = true; return []error{e.Do(), e.Forget(), e.Undo()} }, "old"},
		} {
			t.Run(layout+", "+name, func(t *testing.T) {
				e, root := withSpaces(t, attach)
				for _, err := range row.steps(e) {
					must(t, err)
				}
				holds(t, row.want, e.Data+"/global/control", e.Data+"/spaces/2/V15/rows", root+"/two/V15/rows")
				holds(t, "another server's", root+"/two/V14/rows")
				if left, _ := filepath.Glob(root + "/*/.solevip*"); left != nil {
					t.Errorf("left over: %v", left)
				}
				if row.want == "old" {
					if holds(t, "old", root+"/one/V15/rows"); exists(root + "/three/V15") {
						t.Error("the new space stays")
					}
					return
				}
				kept := e.keptPaths()
				if len(kept) != 1 {
					t.Fatalf("kept: %v", kept)
				}
				holds(t, "old", kept[0]+"/global/control", kept[0]+"/spaces/1/V15/rows", kept[0]+"/spaces/2/V15/rows")
				holds(t, "new", e.Data+"/spaces/3/V15/rows")
			})
		}
	}
}

func TestASpaceThatCannotBeHereIsNamed(t *testing.T) {
	root := t.TempDir()
	e := Exchange{Data: root + "/data", Spaces: "spaces"}
	put(t, "", e.Data+"/control", root+"/taken/V15/rows", root+"/small/other")
	for says, s := range map[string]Space{
		"is missing on this node":        {Dir: root + "/missing"},
		"not part of this server's data": {Dir: root + "/taken"},
		"MB in addition to the old data": {Dir: root + "/small", Bytes: 1 << 60},
	} {
		if err := e.Prepare(Layout{Spaces: []Space{s}, Prefix: "V15"}); err == nil || !strings.Contains(err.Error(), says) || e.Pending() {
			t.Errorf("%v, want %q", err, says)
		}
	}
}

// TestNoLinkLeadsAnExchangeOutOfTheData puts a link in the place of each of its folders.
func TestNoLinkLeadsAnExchangeOutOfTheData(t *testing.T) {
	for _, name := range []string{".solevip-new", ".solevip-old", ".solevip-leaving", ".solevip-gone"} {
		root := t.TempDir()
		e := Exchange{Data: root + "/data", Vital: "global", Own: []string{"*.conf"}}
		put(t, "the data's", e.Data+"/global", e.Data+"/own.conf")
		put(t, "elsewhere", root+"/other/global", root+"/other/own.conf")
		must(t, os.Symlink(root+"/other", filepath.Join(e.Data, name)))
		for _, step := range []func() error{e.Adopt, e.Do, e.Undo, e.Fix, e.Forget} {
			_ = step() // it may refuse
			holds(t, "elsewhere", root+"/other/global", root+"/other/own.conf")
		}
	}
}

func TestOwnFilesSurviveARewind(t *testing.T) {
	root := t.TempDir()
	e := Exchange{Data: root + "/data", Own: []string{"*.crt", "*.key"}}
	put(t, "own", root+"/own.crt", e.Data+"/server.key")
	put(t, "elsewhere", root+"/other")
	must(t, os.Symlink(root+"/own.crt", e.Data+"/server.crt"))
	must(t, e.SaveOwn(root+"/aside"))
	must(t, os.Remove(e.Data+"/server.crt"))
	must(t, os.Remove(e.Data+"/server.key"))
	put(t, "the primary's", e.Data+"/server.crt")
	must(t, os.Symlink(root+"/other", e.Data+"/server.key"))
	must(t, e.RestoreOwn(root+"/aside"))
	holds(t, "own", e.Data+"/server.crt", e.Data+"/server.key")
	holds(t, "elsewhere", root+"/other")
	if links := e.OwnLinks(); len(links) != 1 || links[0] != e.Data+"/server.crt" {
		t.Errorf("links: %v", links)
	}
}

func TestLogsOutsideTheDataComeBack(t *testing.T) {
	root := t.TempDir()
	e := Exchange{Data: root + "/data", Index: root + "/logs/index"}
	old := []string{root + "/logs/1", root + "/logs/2"}
	put(t, "old", append(old, e.Data+"/rows")...)
	must(t, e.KeepOld())
	folder, err := e.KeepLogs(old)
	must(t, err)
	must(t, os.Remove(old[0]))
	put(t, "of the backup", old[0], root+"/logs/3")
	must(t, e.RestoreLogs(folder, old, []string{old[0], root + "/logs/3"}))
	holds(t, "old", old...)
	if holds(t, strings.Join(old, "\n")+"\n", e.Index); exists(folder) || exists(root+"/logs/3") {
		t.Error("files of the trial stay")
	}
}
