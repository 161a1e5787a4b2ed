package proc

import (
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
