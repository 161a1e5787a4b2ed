package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/sleep"
)

// device is a block device. The zero value is one that doesn't exist.
type device struct {
	node   string // its path, without symbolic links
	number uint64
}

var errNoBlockDevice = errors.New("is not a block device")

func deviceAt(path string) (device, error) {
	var st unix.Stat_t
	switch err := unix.Stat(path, &st); {
	case err == unix.ENOENT:
		return device{}, nil
	case err == unix.ENOTDIR, err == nil && st.Mode&unix.S_IFMT != unix.S_IFBLK:
		return device{}, fmt.Errorf("%s %w", path, errNoBlockDevice)
	case err != nil:
		return device{}, fmt.Errorf("%s: %w", path, err)
	}
	return device{node: resolve(path), number: uint64(st.Rdev)}, nil
}

// deviceTagged searches the given devices for a tag, or all if none is given.
func deviceTagged(ctx context.Context, name string, among ...string) (device, error) {
	tag, value := splitTag(name)
	out, err := blkid(ctx, append([]string{"-o", "device", "-t", tag + `="` + value + `"`}, among...)...)
	var found device
	for _, node := range strings.Fields(out) {
		d, _ := deviceAt(node)
		if !d.exists() || d.number == found.number || d.otherUse() != "" { // such as one path of multipath
			continue
		}
		if found.exists() {
			return device{}, fmt.Errorf("both %s and %s have %s", found.node, d.node, name)
		}
		found = d
	}
	return found, err
}

func (d device) exists() bool { return d != device{} }

func (d device) isLoop() bool { return unix.Major(d.number) == 7 }

func (d device) sysfs() string {
	return fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(d.number), unix.Minor(d.number))
}

// vanished reports whether the kernel has removed the device.
func (d device) vanished() bool {
	_, err := os.Lstat(d.sysfs())
	return errors.Is(err, fs.ErrNotExist) && unix.Major(d.number) != 0 && len(glob("/sys/dev/block/*")) > 0
}

// sameBtrfs reports whether two devices are parts of one mounted btrfs.
func (d device) sameBtrfs(other device) bool {
	home := func(d device) string {
		return filepath.Dir(cmp.Or(glob("/sys/fs/btrfs/*/devices/" + filepath.Base(resolve(d.sysfs())))...))
	}
	return d.number == other.number || home(d) != "." && home(d) == home(other)
}

// otherUse says what the device is for if that is no file system, or returns "".
func (d device) otherUse() string {
	if holder := cmp.Or(glob(d.sysfs() + "/holders/*")...); holder != "" {
		return "is a part of the device " + cmp.Or(readText(holder+"/dm/name"), filepath.Base(holder))
	}
	if slices.Contains(swapAreas(), d.node) {
		return "is swap space"
	}
	return ""
}

func (d device) hasPartitions() bool { return len(glob(d.sysfs()+"/*/partition")) > 0 }

// claimed reports whether a file system, a driver or a program has the device for itself. It
// outwaits the short claim of another probe.
func (d device) claimed(ctx context.Context) (bool, error) {
	if !d.exists() || d.vanished() {
		return false, nil
	}
	for attempt := 1; ; attempt++ {
		// Closing a device that was open for writing would make udev read it again.
		fd, err := unix.Open(d.node, unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		switch err {
		case nil:
			return false, unix.Close(fd)
		case unix.EBUSY:
			if attempt == 3 || !sleep.For(ctx, 20*time.Millisecond) {
				return true, nil
			}
		case unix.EMEDIUMTYPE, unix.ENOMEDIUM, unix.ENODATA, unix.EROFS, unix.EAGAIN, unix.ENXIO:
			// The driver refuses, as a DRBD secondary does. It is asked only after the claim was granted.
			return false, nil
		default:
			return false, fmt.Errorf("open %s: %w", d.node, err)
		}
	}
}

// dropCache discards the blocks that were read before another node wrote them. The kernel keeps
// them for as long as any program has the device open.
func (d device) dropCache() error {
	fd, err := unix.Open(d.node, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil // DRBD may open only for the mount that promotes it, and mount explains the rest
	}
	defer unix.Close(fd)
	if err := unix.IoctlSetInt(fd, unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("drop the cache of %s: %w", d.node, err)
	}
	return nil
}

func swapAreas() (paths []string) {
	fsys, err := procfs.NewDefaultFS()
	if err != nil {
		return nil
	}
	areas, _ := fsys.Swaps()
	for _, area := range areas {
		paths = append(paths, strings.ReplaceAll(area.Filename, `\040`, " "))
	}
	return paths
}

// readText returns a file of the kernel, or "" if it can't be read.
func readText(path string) string {
	text, _ := os.ReadFile(path)
	return strings.TrimSpace(string(text))
}

func glob(pattern string) []string {
	paths, _ := filepath.Glob(pattern)
	return paths
}
