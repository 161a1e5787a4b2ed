package mount

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/service"
)

// systemPaths are never mounted over, and a disk that is mounted at one is never unmounted.
var systemPaths = []string{
	"/", "/bin", "/boot", "/boot/efi", "/dev", "/efi", "/etc", "/lib", "/proc", "/run", "/sbin", "/sys", "/sysroot",
	"/tmp", "/usr", "/usr/bin", "/usr/lib", "/usr/sbin", "/var", "/var/lib", "/var/log",
}

const (
	useOtherKind  = "use the agent Filesystem for anything but a block device"
	useSharedDisk = "name the shared disk; lsblk -f lists all"
	correctOrFree = "correct the device or the path; if both are right, move the group away first, or unmount what was mounted by hand"
)

func refusal(key, remedy, format string, args ...any) *service.Finding {
	return &service.Finding{Refuses: true, Key: key, What: fmt.Sprintf(format, args...), Remedy: remedy}
}

// unsupported refuses what is no mount of a block device, or returns nil.
func unsupported(m service.Mount) *service.Finding {
	if udevLink(m.Device) == "" && (!filepath.IsAbs(m.Device) || strings.HasPrefix(m.Device, "//")) {
		return refusal("device", useOtherKind, "%s is not the path of a block device, UUID= or LABEL=", m.Device)
	}
	for _, option := range []string{"bind", "rbind", "move", "remount", "loop", "offset", "sizelimit", "X-mount.subdir"} {
		if hasOption(m.Options, option) {
			return refusal("options", useOtherKind, "the option %s doesn't mount the device itself", option)
		}
	}
	return nil
}

func hasOption(options, name string) bool {
	return slices.ContainsFunc(strings.Split(options, ","), func(option string) bool {
		return option == name || strings.HasPrefix(option, name+"=")
	})
}

// wantsReadOnly follows mount, for which the last of ro and rw counts.
func wantsReadOnly(options string) bool {
	options = "," + options + ","
	return strings.LastIndex(options, ",ro,") > strings.LastIndex(options, ",rw,")
}

// splitTag takes UUID="1234" apart.
func splitTag(device string) (tag, value string) {
	tag, value, _ = strings.Cut(device, "=")
	return tag, strings.Trim(value, `"`)
}

// udevLink is the link that udev makes for a tag such as LABEL=files. It is "" for what is no tag.
func udevLink(device string) string {
	tag, value := splitTag(device)
	if value == "" || !slices.Contains([]string{"UUID", "LABEL", "PARTUUID", "PARTLABEL"}, tag) {
		return ""
	}
	link := []byte("/dev/disk/by-" + strings.ToLower(tag) + "/")
	for _, c := range []byte(value) {
		if c <= ' ' || strings.IndexByte("!\"$%&'()*,/;<>?[\\]^`{|}~", c) >= 0 {
			link = fmt.Appendf(link, `\x%02x`, c)
		} else {
			link = append(link, c)
		}
	}
	return string(link)
}
