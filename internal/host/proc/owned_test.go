package proc

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/sys/mountinfo"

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

// The folder of a Kubernetes volume has the mode 0777, and is mounted read-only.
func TestWhatIsReadOnlyForAllIsNobodysToWriteTo(t *testing.T) {
	const volume = "/etc/solevip"
	for _, row := range []struct {
		name, mounts string
		frozen       bool
	}{
		{"a volume", "0 0 8:1 /pods/1/config /etc/solevip ro,relatime - ext4 /dev/sda1 rw\n0 0 0:9 / / rw - overlay o rw", true},
		{"of which another part is mounted for writing", "0 0 8:1 /pods/1/config /etc/solevip ro - ext4 /dev/sda1 rw\n0 0 8:1 /pods/1/hosts /etc/hosts rw - ext4 /dev/sda1 rw", true},
		{"that can be written to", "0 0 8:1 /pods/1/config /etc/solevip rw - ext4 /dev/sda1 rw", false},
		{"that can be written to elsewhere", "0 0 8:1 /srv /etc/solevip ro - ext4 /dev/sda1 rw\n0 0 8:1 / / rw - ext4 /dev/sda1 rw", false},
		{"below a mount with a blank in its name", `0 0 8:1 /a\040b /etc ro - ext4 /dev/sda1 rw` + "\n" + `0 0 8:1 /a\040b /srv rw - ext4 /dev/sda1 rw`, false},
		{"no mount", "0 0 8:1 / / rw - ext4 /dev/sda1 rw", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(row.mounts), nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := readOnlyEverywhere(mounts, volume); got != row.frozen {
				t.Errorf("read-only for all: %v, want %v", got, row.frozen)
			}
		})
	}
}

// In a user namespace the files of the machine's root show as nobody's, up to the root directory.
func TestTheOwnerMayBeOutsideOfTheContainer(t *testing.T) {
	const child = "SOLEVIP_TEST_FILE"
	if path := os.Getenv(child); path != "" {
		fmt.Printf("refused: %q\n", refusal(path, Me()))
		return
	}
	need.OtherUsers(t)
	dir := t.TempDir()
	path := write(t, dir+"/f", 0o644)
	self, err := os.ReadFile("/proc/self/exe") // where it lies only root may go
	if err == nil {
		err = os.WriteFile(dir+"/test", self, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	chmod(t, filepath.Dir(dir), 0o755)
	for _, row := range []struct {
		name    string
		size    int
		refused string
	}{
		{"where nobody is no user", 1, `refused: ""`},
		{"where nobody is one, too", 1 << 16, "copy it into the container, or run chown root " + path},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := exec.Command(dir+"/test", "-test.run", "^"+t.Name()[:strings.Index(t.Name(), "/")]+"$")
			c.Env = append(os.Environ(), child+"="+path)
			ids := []syscall.SysProcIDMap{{ContainerID: 0, HostID: 100000, Size: row.size}}
			c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids, Credential: &syscall.Credential{NoSetGroups: true}}
			out, err := c.CombinedOutput()
			if err != nil && len(out) == 0 {
				need.Missing(t, "needs user namespaces: %v", errors.Unwrap(err))
			}
			if !strings.Contains(string(out), row.refused) {
				t.Errorf("%v, want %s in:\n%s", err, row.refused, out)
			}
		})
	}
}
