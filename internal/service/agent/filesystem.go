package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/solevip/solevip/internal/service"
)

// checkTarget refuses a Filesystem whose directory has another file system. That agent takes any
// mount there for its own. A backup would stop it as a stray, and so kill all of its users.
func checkTarget(a service.Agent) error {
	if a.Type != "Filesystem" || a.Options["directory"] == "" {
		return nil
	}
	dir, device := filepath.Join("/", a.Options["directory"]), a.Options["device"]
	if slices.Contains([]string{"/", "/boot", "/dev", "/etc", "/proc", "/run", "/sys", "/usr", "/var"}, dir) {
		return unusable(refusal("options.directory", "the node itself needs this directory", "choose an empty one"))
	}
	// In these cases the kernel's name for the mount says nothing about the device.
	if !strings.HasPrefix(device, "/dev/") || a.Options["fstype"] == "btrfs" || strings.Contains(a.Options["options"], "bind") {
		return nil
	}
	source := mountedAt(dir)
	if source == "" || sameDevice(source, device) {
		return nil
	}
	taken := refusal("options.directory", fmt.Sprintf("the directory has another file system, from %q", source), "correct device or directory, or unmount that")
	taken.Missing = true // an unmount mends it
	return unusable(taken)
}

// mountedAt returns the source of a directory's uppermost mount, or "". It touches no disk.
func mountedAt(dir string) (source string) {
	mounts, _ := mountinfo.GetMounts(nil)
	for _, m := range mounts {
		if m.Mountpoint == dir {
			source = m.Source
		}
	}
	return source
}

// sameDevice is also true for a mounted device that has vanished, since it may have been this one.
func sameDevice(mounted, device string) bool {
	if !strings.HasPrefix(mounted, "/dev/") {
		return false
	}
	a, err := os.Stat(mounted)
	b, _ := os.Stat(device)
	return err != nil || os.SameFile(a, b)
}
