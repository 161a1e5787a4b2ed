package mount

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

// finds wants one finding, or none if what is "".
func (b *bed) finds(refuses bool, what string) {
	b.Helper()
	found := Check(b.Context(), b.spec)
	if what == "" && len(found) == 0 {
		return
	}
	if what == "" || len(found) != 1 || found[0].Refuses != refuses || !strings.Contains(found[0].What, what) || found[0].Remedy == "" {
		b.Errorf("check: %+v; want %q, refused: %v", found, what, refuses)
	}
}

// The kernel may have no device mapper, so the test plays its claim and its entry in sysfs.
func TestAPartOfAnotherDeviceIsInvalid(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	holders := "/sys/class/block/${DEV##*/}/holders"
	b.user(`mkdir -p h/dm-0/dm; echo mpatha >h/dm-0/dm/name; mount --bind h ` + holders + `; play fsck`)
	defer b.sh("umount " + holders)
	b.checks(service.Stopped, service.Invalid, "part of the device mpatha")
	b.finds(true, "part of the device mpatha")
}

func TestCheck(t *testing.T) {
	tier.Lab(t)
	for _, c := range []struct {
		name, script, device, path, kind, options string
		refuses                                   bool
		what                                      string
	}{
		{name: "all is well", kind: "ext4", script: `echo "/dev/other /other ext4 defaults" >/etc/fstab`},
		{name: "on the holder", kind: "ext4", script: `mount $DEV mnt`},
		{name: "NFS", device: "server:/export", refuses: true, what: "not the path of a block device"},
		{name: "an image", device: "$DIR/image", refuses: true, what: "is not a block device"},
		{name: "a bind mount", options: "ro,bind", refuses: true, what: "option bind"},
		{name: "the whole disk", device: "$DISK", script: `mkdir x; mount $DEV x`, refuses: true, what: "has partitions"},
		{name: "a file as the path", path: "image", refuses: true, what: "is not a directory"},
		{name: "a link to the system", path: "link", script: `ln -s /var/lib link`, refuses: true, what: "would hide"},
		{name: "no device", device: "UUID=1234", what: "doesn't exist"},
		{name: "a wrong type", kind: "xfs", what: "has ext4, not xfs"},
		{name: "an empty disk", script: `wipefs -a $DEV`, what: "no file system"},
		{name: "swap", script: `mkswap $DEV`, what: "has swap"},
		{name: "hidden files", script: `touch mnt/f`, what: "will hide"},
		{name: "fstab by label", script: `printf '%s\n' 'LABEL=my\040disk /old ext4 nofail' >/etc/fstab`, what: "/etc/fstab mounts"},
		{name: "fstab by path", script: `echo "/dev/x $PWD/mnt/ ext4 noauto,x-systemd.automount" >/etc/fstab`, what: "/etc/fstab mounts"},
		{name: "fstab with noauto", script: `echo "$DEV $PWD/mnt ext4 noauto" >/etc/fstab`, what: "despite noauto"},
		{name: "a mount unit", script: `mkdir -p /etc/systemd/system/a.target.wants; touch "/etc/systemd/system/a.target.wants/$UNIT.mount"`, what: "is enabled"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, "ext4")
			b.spec.Name = b.dir + "/" + cmp.Or(c.path, "mnt")
			t.Setenv("DIR", b.dir)
			t.Setenv("DISK", b.loop)
			t.Setenv("UNIT", unit.UnitNamePathEscape(b.spec.Name))
			b.spec.Mount = service.Mount{Device: cmp.Or(os.ExpandEnv(c.device), b.dev), Type: c.kind, Options: c.options}
			b.sh(`mkdir mnt; mount -t tmpfs etc /etc`)
			defer b.sh("umount /etc")
			b.sh(c.script)
			b.finds(c.refuses, c.what)
			if b.restart(); c.refuses {
				b.checks(service.Stopped, service.Invalid, c.what)
			}
		})
	}
}
