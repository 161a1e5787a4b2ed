package confine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

const server, otherUser = 65534, 1

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// build creates entries in a new directory of root's. Each is "OWNER PATH": a directory if the path
// ends with a slash, a link if "> TARGET" follows, and otherwise a private file. A directory may be
// followed by "open" or "sticky".
func build(t *testing.T, entries ...string) (top string) {
	need.OtherUsers(t)
	top = t.TempDir()
	must(t, os.Chmod(top, 0o755), os.Chmod(filepath.Dir(top), 0o755))
	modes := map[string]fs.FileMode{"": 0o755, "open": 0o777, "sticky": 0o777 | fs.ModeSticky}
	for _, entry := range entries {
		f := append(strings.Fields(entry), "")
		uid, path := map[string]int{"server": server, "stranger": otherUser}[f[0]], filepath.Join(top, f[1])
		switch {
		case f[2] == ">":
			must(t, os.Symlink(filepath.Join(top, f[3]), path))
		case strings.HasSuffix(f[1], "/"):
			must(t, os.Mkdir(path, 0o700), os.Chmod(path, modes[f[2]]))
		default:
			must(t, os.WriteFile(path, []byte("private"), 0o600))
		}
		must(t, os.Lchown(path, uid, uid))
	}
	return top
}

func TestWhoTheUserIs(t *testing.T) {
	const refused = -1
	for name, row := range map[string]struct {
		entries string
		want    int
	}{
		"a parent of root's":           {"root a/, server a/data/", server},
		"a parent of the user's":       {"server a/, server a/data/", server},
		"a parent of an administrator": {"stranger a/, server a/data/", server},
		"the administrator's link":     {"server a/, server disk/, root a/data > disk", server},
		"the user's link to its own":   {"server a/, server disk/, server a/data > disk", server},
		"a link that is only given":    {"root a/, root disk/, server a/data > disk", 0},
		"a server that runs as root":   {"root a/, root a/data/", 0},
		"root's in a sticky directory": {"root a/ sticky, root a/data/", 0},
		"a disk that isn't mounted":    {"root a/", 0},
		"root's, with the user's file": {"root a/, root a/data/ open, server a/data/file", server},
		"root's, and open to all":      {"root a/, root a/data/ open", refused},
		"a link to root's":             {"server a/, root disk/, server a/data > disk", refused},
		"a link to a third user's":     {"server a/, stranger disk/, server a/data > disk", refused},
		"a renamed link of root's":     {"server a/, root disk/, root a/data > disk", refused},
		"a renamed folder of root's":   {"server a/, root a/data/", refused},
		"root's in an open directory":  {"root a/ open, root a/data/", refused},
		"a link in a sticky directory": {"root a/ sticky, root disk/, server a/data > disk", refused},
		"a directory to be made":       {"server a/", refused},
		"a loop":                       {"server a/, server a/data > a/data", refused},
	} {
		t.Run(name, func(t *testing.T) {
			uid, _, err := To(build(t, strings.Split(row.entries, ", ")...) + "/a/data").IDs()
			if err != nil {
				uid = refused
			}
			if uid != row.want {
				t.Errorf("got user %d, %v; want %d", uid, err, row.want)
			}
		})
	}
}

func TestANewDiskStopsBeingRoots(t *testing.T) {
	top := build(t, "root data/", "root secret")
	u := To(top + "/data")
	must(t, u.Check(), os.Chown(top+"/data", server, server), u.Check())
	if _, err := u.ReadFile(top + "/secret"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("root's file is read: %v", err)
	}
}

func TestTheUserDoesNotGetTheGroupOfItsDirectory(t *testing.T) {
	top := build(t, "server data/", "root secret")
	must(t, os.Chown(top+"/data", server, 0), os.Chmod(top+"/secret", 0o640))
	if _, err := To(top + "/data").ReadFile(top + "/secret"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a file of root's group is read: %v", err)
	}
}

func TestWhereRootWritesBesideTheData(t *testing.T) {
	for name, row := range map[string]struct {
		entries string
		want    bool
	}{
		"a parent of root's":       {"root a/, root a/b/, server a/b/data/", true},
		"a parent of the user's":   {"server a/, server a/b/, server a/b/data/", true},
		"a mount point":            {"server a/, root a/b/, server a/b/data/", true},
		"the administrator's link": {"server a/, root disk/, server disk/data/, root a/b > disk", true},
		"the user's link":          {"server a/, root disk/, server disk/data/, server a/b > disk", false},
		"a link that chown -R gave away": {
			"server a/, root disk/, server disk/data/, root disk/.solevip-data.account, server a/b > disk", true},
	} {
		t.Run(name, func(t *testing.T) {
			u := To(build(t, strings.Split(row.entries, ", ")...) + "/a/b/data")
			if err := u.Beside().WriteFile(u.AccountFile(), nil); (err == nil) != row.want {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestATreeReachesNoFileOfRoots(t *testing.T) {
	top := build(t, "server data/", "root roots/", "root roots/secret", "root data/kept/", "root data/kept/secret",
		"server data/.solevip-link > roots", "server data/note > roots/secret", "server data-extra-link > roots",
		"root solevip/", "root solevip/secret", "root lost+found/")
	u := To(top + "/data")
	for path, tree := range map[string]Tree{
		"data/.solevip-link/secret": u.Inside(), "data/kept/secret": u.Inside(), "data/../roots/secret": u.Inside(),
		"data-extra-link/secret": u.Beside(), "roots/secret": u.Beside(), "./roots/secret": u.In(top + "/roots"),
		"data-extra-1/../solevip/secret": u.Beside(),
	} {
		path = top + "/" + path
		_, read := tree.ReadFile(path)
		for i, err := range []error{read, tree.WriteFile(path, nil), tree.RemoveAll(path), tree.GiveAll(path),
			tree.Move(path, u.Inside(), top+"/data/moved"), tree.Copy(path, u.Inside(), top+"/data/copy")} {
			if err == nil || strings.Contains(err.Error(), "/proc/") {
				t.Errorf("operation %d on %s: %v", i, path, err)
			}
		}
	}
	if text, err := ReadNote(top + "/data/note"); err == nil {
		t.Errorf("a link reads %q", text)
	}
	if u.Beside().RemoveAll(top+"/roots") == nil || u.Mkdir(top+"/roots/solevip-copy") == nil ||
		u.Beside().GiveEmpty(top+"/lost+found") == nil {
		t.Error("root's folder was changed")
	}
	must(t, u.Inside().GiveAll(top+"/data/.solevip-link"), WriteNote(top+"/data/note", nil))
	if info, err := os.Stat(top + "/roots/secret"); err != nil || ownerOf(info) != 0 || info.Size() == 0 {
		t.Errorf("root's file has changed: %v", err)
	}
}

func TestRootsFilesAmongTheDataStayUsable(t *testing.T) {
	top := build(t, "server data/", "root data/note", "root data/server.key", "root data/.solevip-new/",
		"root data/.solevip-new/base/", "root data/.solevip-new/base/table",
		"root data-extra-1.binlog", "root data/lost+found/")
	u := To(top + "/data")
	must(t, u.Inside().GiveEmpty(top+"/data/lost+found"), u.WriteFile(top+"/data/lost+found/file", nil))
	_, err := ReadNote(top + "/data/note")
	must(t, err, u.Beside().Mkdir(top+"/data-solevip-rewind"), u.Mkdir(top+"/solevip-copy"),
		u.RemoveAll(top+"/solevip-copy"),
		u.Inside().Copy(top+"/data/server.key", u.Beside(), top+"/data-solevip-rewind/server.key"),
		u.Inside().GiveAll(top+"/data/.solevip-new"))
	if info, err := os.Stat(top + "/data-solevip-rewind/server.key"); err != nil || ownerOf(info) != 0 {
		t.Errorf("the copy of root's key has another owner: %v", err)
	}
	t.Setenv("TMPDIR", top+"/missing")
	lent, end, err := u.Beside().Lend(top + "/data-extra-1.binlog")
	must(t, err)
	for _, path := range []string{lent, top + "/data/.solevip-new/base/table"} {
		if text, err := u.ReadFile(path); string(text) != "private" {
			t.Errorf("the user can't read %s: %v", path, err)
		}
	}
	end()
	if _, err := os.Lstat(lent); err == nil {
		t.Error("the lent copy stays")
	}
}

func TestOptionFilesInADirectoryOfTheUsers(t *testing.T) {
	top := build(t, "root roots/", "root roots/secret", "root roots/alias > roots/secret",
		"server etc/", "root etc/own",
		"server etc/file > roots/secret", "root etc/renamed > roots/secret", "server etc/conf.d > roots")
	must(t, syscall.Mkfifo(top+"/etc/pipe", 0o666))
	for path, want := range map[string]bool{
		"roots/alias": true, "etc/own": true,
		"etc/file": false, "etc/renamed": false, "etc/conf.d/secret": false, "etc/pipe": false,
	} {
		if _, err := ReadConfig(top + "/" + path); (err == nil) != want {
			t.Errorf("reading %s: %v", path, err)
		}
	}
	keep := func(*os.File) error { return nil }
	if WriteConfig(top+"/etc/conf.d/new", nil, keep) == nil || RemoveConfig(top+"/etc/conf.d/secret") == nil {
		t.Error("root's folder was changed")
	}
	must(t, WriteConfig(top+"/etc/new.d/new", nil, keep), RemoveConfig(top+"/etc/new.d/new"))
}
