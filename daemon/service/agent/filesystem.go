package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// checkTarget refuses a Filesystem whose directory has another file system. That agent takes any
// mount there for its own. A backup would stop it as a stray, and so kill all of its users.
func checkTarget(ctx context.Context, a service.Agent) error {
	if a.Type != "Filesystem" || a.Options["directory"] == "" {
		return nil
	}
	dir, err := realPath(ctx, filepath.Join("/", a.Options["directory"]))
	if err != nil {
		return err
	}
	if slices.Contains([]string{"/", "/boot", "/dev", "/etc", "/proc", "/run", "/sys", "/usr", "/var"}, dir) {
		return unusable(refusal("options.directory", "the node itself needs this directory", "choose an empty one"))
	}
	source := foreignMount(dir, a.Options)
	if source == "" {
		return nil
	}
	taken := refusal("options.directory", fmt.Sprintf("the directory has another file system, from %q", source), "correct device or directory, or unmount that")
	taken.Missing = true // an unmount mends it
	return unusable(taken)
}

// realPath follows symbolic links, as the agent does. A program does that, since a disk may be dead.
func realPath(ctx context.Context, path string) (string, error) {
	var out strings.Builder
	if _, err := proc.Run(ctx, proc.Command{Path: "/bin/readlink", Args: []string{"-nf", path}, Env: proc.Env(), Stdout: &out, Quiet: true}); err != nil {
		return "", err
	}
	return cmp.Or(out.String(), path), nil
}

// foreignMount returns the source of a directory's uppermost mount if the options can't have made
// it, or else "". It touches no disk.
func foreignMount(dir string, options map[string]string) string {
	mounts, _ := mountinfo.GetMounts(nil)
	var top *mountinfo.Info
	for _, m := range mounts {
		if m.Mountpoint == dir {
			top = m
		}
	}
	var foreign bool
	switch device := options["device"]; {
	case top == nil:
	case isBind(options): // it shows a part of a file system, or one that is mounted elsewhere too
		foreign = top.Root == "/" && !slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
			return m != top && m.Major == top.Major && m.Minor == top.Minor
		})
	case strings.Contains(device, ":/") || strings.HasPrefix(device, "//"):
		foreign = strings.HasPrefix(top.Source, "/dev/")
	case strings.HasPrefix(device, "/dev/") && options["fstype"] != "btrfs": // btrfs may name another of its disks
		foreign = !sameDevice(top.Source, device)
	}
	if !foreign {
		return ""
	}
	return top.Source
}

func isBind(options map[string]string) bool { return strings.Contains(options["options"], "bind") }

// sameDevice is also true for a mounted device that has vanished, since it may have been this one.
func sameDevice(mounted, device string) bool {
	if !strings.HasPrefix(mounted, "/dev/") {
		return false
	}
	a, err := os.Stat(mounted)
	b, _ := os.Stat(device)
	return err != nil || os.SameFile(a, b)
}
