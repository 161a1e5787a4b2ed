package mount

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/unit"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/service"
)

// Check compares a spec with this node, and changes nothing.
func Check(ctx context.Context, spec service.Spec) []service.Finding {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	it := newItem(service.Env{}, spec)
	var found []service.Finding
	err := it.inTurn(ctx, func(ctx context.Context) error {
		v, err := it.observe(ctx, true)
		if err == nil {
			found = check(ctx, spec.Mount, v)
		}
		return err
	})
	if err != nil {
		return warning("device", "check the device as root, with lsblk -f", "the device could not be checked: %v", err)
	}
	return found
}

func warning(key, remedy, format string, args ...any) []service.Finding {
	return []service.Finding{{Key: key, What: fmt.Sprintf(format, args...), Remedy: remedy}}
}

func check(ctx context.Context, m service.Mount, v view) []service.Finding {
	if v.refusal == nil && v.mounted == nil && len(v.mounts) > 0 {
		v.refusal = refusal("device", correctOrFree, "%s", v.use())
	}
	if v.refusal != nil {
		// What depends on this node can be mended without a reload, and each look judges it anew.
		v.refusal.Missing = unsupported(m) == nil
		return []service.Finding{*v.refusal}
	}
	return slices.Concat(checkDevice(ctx, m, v), checkEmpty(v), checkFstab(ctx, m, v), checkUnits(v.path))
}

func checkDevice(ctx context.Context, m service.Mount, v view) []service.Finding {
	var kind string
	switch {
	case !v.device.exists():
		return []service.Finding{{Missing: true, Key: "device", What: m.Device + " doesn't exist on this node now", Remedy: "correct the device, unless an earlier service creates it"}}
	case v.mounted != nil:
		kind = v.mounted.FSType
	case v.inUse():
		return warning("device", "free the device; until then no node mounts it", "%s", v.use())
	case !isReadable(v.device):
		return nil
	default:
		var err error
		if kind, err = blkid(ctx, "-o", "value", "-s", "TYPE", v.device.node); err != nil {
			return warning("type", "check the device with lsblk -f", "the type could not be checked: %v", err)
		}
	}
	switch {
	case kind == "":
		return warning("device", useSharedDisk, "no file system was found on %s", m.Device)
	case strings.HasSuffix(kind, "_member") || slices.Contains([]string{"swap", "crypto_LUKS", "drbd"}, kind):
		return warning("device", useSharedDisk, "%s has %s, which is not a file system", m.Device, kind)
	case !slices.Contains([]string{"", "auto", kind}, m.Type) && kind != "fuseblk":
		return warning("type", "write type: "+kind, "%s has %s, not %s", m.Device, kind, m.Type)
	}
	for _, prefix := range []string{"/dev/sd", "/dev/nvme", "/dev/dm-"} {
		if strings.HasPrefix(m.Device, prefix) {
			return warning("device", "use UUID=, or a name in /dev/disk/by-id", "%s may be another disk after a reboot", m.Device)
		}
	}
	return nil
}

// isReadable is false for a DRBD secondary, and for a disk that another node has reserved.
func isReadable(d device) bool {
	f, err := os.OpenFile(d.node, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.Read(make([]byte, 1))
	return err == nil
}

func checkEmpty(v view) []service.Finding {
	if v.mounted != nil {
		return nil
	}
	if files, _ := os.ReadDir(v.path); len(files) > 0 {
		return warning("path", "move them to the shared disk, or remove them", "%s has files that the mount will hide", v.path)
	}
	return nil
}

func checkFstab(ctx context.Context, m service.Mount, v view) []service.Finding {
	var fstab struct {
		Filesystems []struct {
			Source  string `json:"source"`
			Target  string `json:"target"`
			Options string `json:"options"`
		} `json:"filesystems"`
	}
	out, err := run(ctx, "findmnt", []string{"--fstab", "--evaluate", "--json", "--output", "SOURCE,TARGET,OPTIONS"})
	if err != nil || json.Unmarshal([]byte(out), &fstab) != nil {
		return nil // findmnt fails where fstab is empty or missing
	}
	for _, line := range fstab.Filesystems {
		source, _ := deviceAt(cmp.Or(udevLink(line.Source), line.Source))
		same := line.Source == m.Device || source.exists() && source.number == v.device.number || resolve(line.Target) == v.path
		if same && (!hasOption(line.Options, "noauto") || hasOption(line.Options, "x-systemd.automount")) {
			return warning("", "remove that line", "/etc/fstab mounts %s at %s, even while another node has the disk", line.Source, line.Target)
		}
		if same {
			return warning("", "remove that line", "/etc/fstab has %s, which systemd mounts despite noauto when a unit needs it", line.Target)
		}
	}
	return nil
}

func checkUnits(path string) []service.Finding {
	for _, dir := range slices.Concat(glob("/etc/systemd/system/*.wants"), glob("/etc/systemd/system/*.requires")) {
		for _, suffix := range []string{".mount", ".automount"} {
			name := unit.UnitNamePathEscape(path) + suffix
			if _, err := os.Lstat(dir + "/" + name); err == nil {
				return warning("", "run: systemctl disable '"+name+"'", "%s is enabled, and mounts the disk even while another node has it", name)
			}
		}
	}
	return nil
}
