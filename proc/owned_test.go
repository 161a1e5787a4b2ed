package proc

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// refusal is what is said about a file, or the way to it.
func refusal(path string, daemon User) string {
	for _, err := range []error{CheckFile(path, daemon), CheckWay(path, daemon)} {
		if err != nil {
			return err.Error()
		}
	}
	return ""
}

func TestWhoMayWriteToWhatADaemonReads(t *testing.T) {
	need.OtherUsers(t)
	daemon := OwnerOf(chown(t, t.TempDir(), 4321, 0))
	for _, row := range []struct {
		name    string
		prepare func(t *testing.T, dir string) string
		daemon  User
		refused string
	}{
		{"root's, which others may read", func(t *testing.T, dir string) string { return write(t, dir+"/f", 0o644) }, Me(), ""},
		{"everybody's", func(t *testing.T, dir string) string { return write(t, dir+"/f", 0o666) }, Me(), "run chmod o-w "},
		{"another user's", func(t *testing.T, dir string) string { return chown(t, write(t, dir+"/f", 0o600), 1234, 0) }, Me(), "belongs to user 1234"},
		{"the daemon's own user's", func(t *testing.T, dir string) string { return chown(t, write(t, dir+"/f", 0o600), 4321, 0) }, daemon, ""},
		{"another group's, which may write", func(t *testing.T, dir string) string {
			chmod(t, chown(t, write(t, dir+"/f", 0o600), 0, 1234), 0o660)
			return dir + "/f"
		}, Me(), "group 1234 may write"},
		{"in everybody's directory", func(t *testing.T, dir string) string { chmod(t, dir, 0o777); return write(t, dir+"/f", 0o600) }, Me(), "everybody may replace files in"},
		{"in one like /tmp", func(t *testing.T, dir string) string {
			chmod(t, dir, 0o777|os.ModeSticky)
			return write(t, dir+"/f", 0o600)
		}, Me(), ""},
		{"a link to another user's", func(t *testing.T, dir string) string {
			link(t, chown(t, write(t, dir+"/f", 0o600), 1234, 0), dir+"/l")
			return dir + "/l"
		}, Me(), "belongs to user 1234"},
		{"a pipe", func(*testing.T, string) string { return "/dev/null" }, Me(), ""},
		{"missing", func(_ *testing.T, dir string) string { return dir + "/f" }, Me(), ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := refusal(row.prepare(t, t.TempDir()), row.daemon)
			if (got == "") != (row.refused == "") || !strings.Contains(got, row.refused) {
				t.Errorf("refused: %q, want %q", got, row.refused)
			}
		})
	}
}

func TestADirectoryOfTheDaemonsOwnIsNoOthersToWriteTo(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	if err := CheckDir(dir, Me()); err != nil {
		t.Errorf("before it is made: %v", err)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := CheckDir(dir, Me()); err != nil {
		t.Error(err)
	}
	chmod(t, dir, 0o777)
	if err := CheckDir(dir, Me()); err == nil || !strings.Contains(err.Error(), "run chmod o-w "+dir) {
		t.Errorf("everybody's: %v", err)
	}
}

// A tmpfs begins with the mode of /tmp.
func TestADirectoryLikeTmpIsClosedToOthers(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/lock", 0o600)
	chmod(t, dir, 0o777|os.ModeSticky)
	if err := cmp.Or(CheckDir(dir, Me()), CloseDir(dir)); err != nil {
		t.Error(err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	need.OtherUsers(t)
	chown(t, write(t, dir+"/left.json", 0o600), 1234, 0)
	chmod(t, dir, 0o777|os.ModeSticky)
	for range 2 {
		if err := CloseDir(dir); err == nil || !strings.Contains(err.Error(), "left.json belongs to user 1234") {
			t.Errorf("with somebody's file in it: %v", err)
		}
	}
}
