package config

import (
	"path"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Mount is a file system that only a group's holder mounts.
type Mount struct {
	Device  string `mapstructure:"device" required:"true" hint:"write a name that is the same on every member, such as /dev/san/files or UUID=..."`
	Path    string `mapstructure:"path" file:"true" required:"true" hint:"write the mount point, such as /srv/files"`
	Type    string `mapstructure:"type" computed:"detected"`
	Options string `mapstructure:"options" hint:"write them as one text: options: \"noatime,nodev\""`
}

func validateMount(rep *report.Report, m *Mount, key string) {
	validate.AbsolutePath(rep, key+".path", m.Path)
	m.Path = cleanPath(m.Path)
	if strings.HasPrefix(m.Device, "-") {
		rep.Error(key+".device", "begins with a dash", "write the device alone; flags for mount belong under options")
	}
	if strings.HasPrefix(m.Type, "-") || strings.ContainsAny(m.Type, " /") {
		rep.Error(key+".type", "is not a type of file system", "write one word, such as xfs or ext4")
	}
	if strings.HasPrefix(m.Options, "-") || strings.Contains(m.Options, ", ") {
		rep.Error(key+".options", "is not a list for mount -o", `write it without -o and without spaces: "noatime,nodev"`)
	}
}

var (
	// systemDirs can't come and go. A directory below one of them can, such as /var/lib/redis.
	systemDirs = strings.Fields(`/ /bin /boot /boot/efi /etc /lib /lib64 /root /run /sbin /tmp /usr /usr/bin /usr/lib /usr/lib64
		/usr/libexec /usr/local /usr/sbin /usr/share /var /var/lib /var/lock /var/log /var/run /var/tmp`)
	// systemTrees include everything below them.
	systemTrees = strings.Fields(`/dev /proc /sys /etc/systemd /run/systemd /lib/systemd /usr/lib/systemd /usr/lib/ocf
		/etc/solevip /run/solevip /var/run/solevip /var/lib/solevip`)
)

func isSystemPath(dir string) bool {
	return slices.Contains(systemDirs, dir) || slices.ContainsFunc(systemTrees, func(tree string) bool { return holds(tree, dir) })
}

// holds reports whether a file is a directory or lies below it. It follows no links.
func holds(dir, file string) bool {
	return path.IsAbs(dir) && strings.HasPrefix(cleanPath(file)+"/", cleanPath(dir)+"/")
}

// cleanPath cleans an absolute path, and leaves any other text as it is.
func cleanPath(p string) string {
	if path.IsAbs(p) {
		return path.Clean(p)
	}
	return p
}

// deviceName returns one spelling for a device, or "" for a source that every mount has to itself.
func deviceName(device string) string {
	switch tag, value, _ := strings.Cut(device, "="); tag {
	case "none", "tmpfs", "ramfs", "overlay":
		return ""
	case "UUID", "LABEL", "PARTUUID", "PARTLABEL", "ID":
		return "/dev/disk/by-" + strings.ToLower(tag) + "/" + strings.Trim(value, `"`)
	}
	return cleanPath(device)
}
