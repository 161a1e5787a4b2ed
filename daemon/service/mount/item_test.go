package mount

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestStartsAdoptsAndStops(t *testing.T) {
	tier.Lab(t)
	for _, kind := range []string{"ext4", "xfs", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			b := newBed(t, kind)
			b.spec.Mount.Type, b.spec.Mount.Options = kind, "noatime"
			b.restart()
			b.stop()
			b.start()
			b.restart()
			b.start()
			if options := b.sh(`findmnt -no OPTIONS "$MNT"`); strings.Count(options, "noatime") != 1 {
				t.Errorf("mounts: %s", options)
			}
			b.free()
			if b.note != "" {
				t.Errorf("a plain stop noted: %s", b.note)
			}
		})
	}
}

func TestNames(t *testing.T) {
	tier.Lab(t)
	for name, script := range map[string]string{
		"a link to the device":          `ln -s $DEV link; echo "$PWD/link"`,
		"a UUID that udev doesn't know": `echo UUID=$(blkid -p -o value -s UUID $DEV)`,
		"a label in quotes":             `echo 'LABEL="my disk"'`,
		"a label that udev knows":       `mkdir -p /dev/disk/by-label; ln -sf $DEV '/dev/disk/by-label/a\x20b'; echo LABEL=a b`,
		"a link to a missing directory": `mkdir srv; ln -s ../new/dir "$MNT"; echo $DEV`,
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, "ext4")
			b.spec.Mount.Device = b.sh(script)
			b.restart()
			b.checks(service.Stopped, service.Stopped, "")
			b.start()
			b.sh(`test -d "$MNT/lost+found"`)
			b.restart()
			b.checks(service.Stopped, service.Running, "")
			b.free()
		})
	}
}

func TestALabelOnTwoDisksMountsNeither(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.sh("mkfs.ext4 -q -L 'my disk' " + b.attach("snapshot"))
	b.spec.Mount.Device = "LABEL=my disk"
	b.restart()
	b.fails(b.item.Start, "both /dev/loop")
	b.free()
}

func TestASnapshotWithTheSameLabelIsNotTakenForTheDisk(t *testing.T) {
	tier.Lab(t)
	for name, script := range map[string]string{
		"mounted":          `mkdir copy; mount $COPY copy`,
		"with udev's link": `mkdir -p /dev/disk/by-label; ln -s $COPY '/dev/disk/by-label/my\x20disk'`,
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, "ext4")
			defer os.Remove(`/dev/disk/by-label/my\x20disk`)
			b.spec.Mount.Device = "LABEL=my disk"
			b.restart()
			b.start()
			b.sh("COPY=" + b.attach("snapshot") + "; mkfs.ext4 -q -L 'my disk' $COPY; " + script)
			b.restart()
			b.checks(service.Running, service.Running, "")
			b.free()
		})
	}
}

func TestAStopLeavesAMountedSnapshotAlone(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Device = "LABEL=my disk"
	b.restart()
	b.start()
	backup := b.user("COPY=" + b.attach("snapshot") + "; mkfs.ext4 -q -L 'my disk' $COPY; mkdir copy; mount $COPY copy; cd copy; idle")
	b.free()
	b.stop()
	b.lives(backup, true)
}

func TestBtrfsOnTwoDevices(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "btrfs")
	b.sh("mkfs.btrfs -qf -L both " + b.attach("first") + " $DEV")
	b.start()
	b.sh(`btrfs subvolume create "$MNT/sub"`)
	user := b.user(`cd "$MNT/sub"; idle`)
	b.free()
	b.lives(user, false)
}

func TestADeviceThatComesLate(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Device = b.dir + "/late"
	b.restart()
	b.fails(b.item.Start, "late doesn't exist")
	b.stop()
	b.user(`echo; sleep 0.3; ln -s $DEV late`)
	b.start()
	b.sh("rm late")
	b.checks(service.Running, service.Running, "")
	b.free()
}

func TestADeviceThatTurnsOutWrongFailsNoStop(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Device = b.dir + "/late"
	b.restart()
	b.checks(service.Stopped, service.Stopped, "")
	b.sh("mkdir late")
	b.fails(b.item.Start, "not a block device")
	b.stop()
	b.checks(service.Stopped, service.Invalid, "not a block device")
}

func TestAFailedStartSaysWhyAndStops(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Options = "notime"
	b.restart()
	b.fails(b.item.Start, "mount: ")
	b.free()
}

func TestASandboxedDaemonMountsNothing(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	const daemon = `env SYSTEMD_EXEC_PID=$$ ` + userRole + `=daemon "$0"`
	b.contains(b.sh("exec "+daemon), "stopped")
	b.contains(b.sh("exec unshare -m --propagation slave "+daemon), "invalid solevip's unit")
}

func TestFaults(t *testing.T) {
	tier.Lab(t)
	for _, c := range []struct{ name, kind, script, why string }{
		{"remounted", "ext4", `mount -o remount,ro "$MNT"`, "read-only"},
		{"an error", "ext4", `mount -o remount,errors=remount-ro "$MNT"; echo test >/sys/fs/ext4/${DEV##*/}/trigger_fs_error`, "see dmesg"},
		{"ext4 shut down", "ext4", `xfs_io -x -c shutdown "$MNT"`, "shut down"},
		{"xfs shut down", "xfs", `xfs_io -x -c shutdown "$MNT"`, "shut down"},
		{"covered", "ext4", `mount -t tmpfs cover "$MNT"`, "cover is mounted on top of the file system"},
		{"unmounted lazily", "ext4", `umount -l "$MNT"`, "is in use"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, c.kind)
			b.start()
			user := b.user(`cd "$MNT"; idle`)
			b.sh(c.script)
			b.checks(service.Running, service.Failed, c.why)
			b.free()
			b.lives(user, false)
		})
	}
}

func TestReadOnlyOnPurpose(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Options = "noatime,ro"
	b.restart()
	b.start()
}

// No loop device can be removed while it is mounted, so the test hides it.
func TestAVanishedDeviceIsUnmounted(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.spec.Mount.Device = b.sh(`ln -s $DEV link; echo "$PWD/link"`)
	b.restart()
	b.start()
	b.sh(`rm $DEV link; mount -t tmpfs none /sys/dev/block; mkdir /sys/dev/block/1:1`)
	defer b.sh(`umount /sys/dev/block`)
	b.checks(service.Running, service.Failed, "has vanished")
	b.restart()
	b.checks(service.Running, service.Failed, "has vanished")
	b.stop()
	b.sh(`! mountpoint "$MNT"`)
}

func TestStartReadsWhatAnotherNodeWrote(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "xfs")
	here, there := b.attach("san"), b.attach("san")
	b.sh("mkswap " + here + "; head -c 8M " + here + " >/dev/null; mkfs.xfs -qf " + there)
	b.sh("mkdir other; mount " + there + " other; touch other/new; umount other")
	b.spec.Mount.Device = here
	b.restart()
	b.start()
	b.sh(`test -e "$MNT/new"`)
}

func TestADeadDiskCostsOneGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		it, answer := newItem(service.Env{}, service.Spec{}), make(chan error)
		defer close(answer)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := it.inTurn(ctx, func(context.Context) error { return <-answer }); err != errHangs {
			t.Errorf("the call that hangs: %v", err)
		}
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if r := it.Inspect(ctx, service.Stopped); r.State != service.Unknown {
			t.Errorf("a look beside it: %+v", r)
		}
	})
}

func TestAnUnmountThatHangsIsNotStopped(t *testing.T) {
	tier.Lab(t)
	san := newBed(t, "ext4")
	san.start()
	b := &bed{T: t, dir: san.dir, dev: san.attach(`srv/my\ files/lun`)}
	b.spec = service.Spec{Name: b.dir + "/mnt", Mount: service.Mount{Device: b.dev}}
	b.sh("mkfs.ext4 -q $DEV 8M")
	b.restart()
	b.start()
	san.sh(`fsfreeze -f "$MNT"`)
	defer thaw(san.spec.Name)
	b.checks(service.Running, service.Running, "")
	b.fails(b.item.Stop, "is not responding")
	if r := b.item.Inspect(b.within(100*time.Millisecond), service.Stopped); r.State != service.Unknown {
		t.Errorf("look: %+v", r)
	}
	san.sh(`fsfreeze -u "$MNT"`)
	b.free()
}

func TestResolveEndsInALoopOfLinks(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("link", link); err != nil {
		t.Fatal(err)
	}
	if err := unix.Access(resolve(link), 0); err != unix.ELOOP {
		t.Errorf("%s: %v", resolve(link), err)
	}
}

func FuzzUdevLink(f *testing.F) {
	f.Add(`LABEL="../a b"`)
	f.Fuzz(func(t *testing.T, device string) {
		if link := udevLink(device); link != "" && (strings.Count(link, "/") != 4 || strings.ContainsAny(link, " \n\x00")) {
			t.Errorf("%q has the link %q", device, link)
		}
	})
}
