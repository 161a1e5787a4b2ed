package proc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

type checkRow struct {
	name    string
	prepare func(t *testing.T, dir string) string // returns the path to check
	refused string                                // part of the error; empty: accepted
}

// given are programs of others.
var given = []checkRow{
	{"program of another user", func(t *testing.T, dir string) string {
		return chown(t, write(t, dir+"/p", 0o755), 1234, 0)
	}, "belongs to user 1234"},
	{"in another user's directory", func(t *testing.T, dir string) string {
		chown(t, dir, 1234, 0)
		return write(t, dir+"/p", 0o755)
	}, "belongs to user 1234"},
	{"in another user's sticky directory, who may still rename", func(t *testing.T, dir string) string {
		chmod(t, chown(t, dir, 1234, 0), 0o777|os.ModeSticky)
		return write(t, dir+"/p", 0o755)
	}, "belongs to user 1234"},
	{"program that another group may write to", func(t *testing.T, dir string) string {
		chmod(t, chown(t, write(t, dir+"/p", 0o755), 0, 1234), 0o775)
		return dir + "/p"
	}, "group 1234 may write to"},
	{"in a directory that another group may write to", func(t *testing.T, dir string) string {
		chmod(t, chown(t, dir, 0, 1234), 0o775)
		return write(t, dir+"/p", 0o755)
	}, "group 1234 may write to"},
	{"of another group, which may only read", func(t *testing.T, dir string) string {
		chown(t, dir, 0, 1234)
		return chown(t, write(t, dir+"/p", 0o755), 0, 1234)
	}, ""},
}

// TestCheckAs: who runs a program may own it, too, and nobody else.
func TestCheckAs(t *testing.T) {
	need.OtherUsers(t)
	dir := t.TempDir()
	nobody, err := LookUpUser("nobody")
	if err != nil {
		t.Fatal(err)
	}
	p := chown(t, write(t, dir+"/p", 0o755), int(nobody.uid), int(nobody.gid))
	if err := CheckAs(p, nobody); err != nil {
		t.Error(err)
	}
	if err := Check(p); err == nil {
		t.Error("root runs what belongs to nobody")
	}
	chown(t, p, 1234, 0)
	if err := CheckAs(p, nobody); err == nil {
		t.Error("nobody runs what belongs to somebody else")
	}
}

func chown(t *testing.T, path string, uid, gid int) string {
	t.Helper()
	if err := os.Chown(path, uid, gid); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCheck(t *testing.T) {
	rows := []checkRow{
		{"plain program", func(t *testing.T, dir string) string {
			return write(t, dir+"/p", 0o755)
		}, ""},
		{"program in a sticky directory like /tmp", func(t *testing.T, dir string) string {
			chmod(t, dir, 0o777|os.ModeSticky)
			return write(t, dir+"/p", 0o755)
		}, ""},
		{"link to a plain program", func(t *testing.T, dir string) string {
			link(t, write(t, dir+"/p", 0o755), dir+"/l")
			return dir + "/l"
		}, ""},
		{"relative path", func(*testing.T, string) string { return "promote.sh" }, "/etc/solevip/promote.sh"},
		{"missing", func(_ *testing.T, dir string) string { return dir + "/p" }, "no such file"},
		{"directory", func(_ *testing.T, dir string) string { return dir }, "not a regular file"},
		{"not executable", func(t *testing.T, dir string) string {
			return write(t, dir+"/p", 0o644)
		}, "chmod +x"},
		{"writable by everybody", func(t *testing.T, dir string) string {
			return write(t, dir+"/p", 0o757)
		}, "everybody may write to it"},
		{"in a directory of everybody's", func(t *testing.T, dir string) string {
			chmod(t, dir, 0o777)
			return write(t, dir+"/p", 0o755)
		}, "everybody may replace files in"},
		{"below a directory of everybody's", func(t *testing.T, dir string) string {
			if err := os.Mkdir(dir+"/sub", 0o755); err != nil {
				t.Fatal(err)
			}
			chmod(t, dir, 0o777)
			return write(t, dir+"/sub/p", 0o755)
		}, "everybody may replace files in"},
		{"link into a directory of everybody's", func(t *testing.T, dir string) string {
			if err := os.Mkdir(dir+"/open", 0o755); err != nil {
				t.Fatal(err)
			}
			link(t, write(t, dir+"/open/p", 0o755), dir+"/l")
			chmod(t, dir+"/open", 0o777)
			return dir + "/l"
		}, "everybody may replace files in"},
		{"link that stands in a directory of everybody's", func(t *testing.T, dir string) string {
			if err := os.Mkdir(dir+"/open", 0o755); err != nil {
				t.Fatal(err)
			}
			chmod(t, dir+"/open", 0o777)
			link(t, write(t, dir+"/p", 0o755), dir+"/open/l")
			return dir + "/open/l"
		}, "everybody may replace files in"},
	}
	for i, row := range append(rows, given...) {
		t.Run(row.name, func(t *testing.T) {
			if i >= len(rows) {
				need.OtherUsers(t)
			}
			err := Check(row.prepare(t, t.TempDir()))
			switch {
			case row.refused == "" && err != nil:
				t.Errorf("refused: %v", err)
			case row.refused != "" && (err == nil || !strings.Contains(err.Error(), row.refused)):
				t.Errorf("error %v, want %q in it", err, row.refused)
			}
		})
	}
}

func write(t *testing.T, path string, mode os.FileMode) string {
	t.Helper()
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	chmod(t, path, mode)
	return path
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

func link(t *testing.T, to, at string) {
	t.Helper()
	if err := os.Symlink(to, filepath.Clean(at)); err != nil {
		t.Fatal(err)
	}
}
