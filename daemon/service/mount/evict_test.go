package mount

import (
	"fmt"
	"testing"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestStopEndsTheUsers(t *testing.T) {
	tier.Lab(t)
	for name, script := range map[string]string{
		"directory":            `cd "$MNT"; idle`,
		"removed file":         `exec 3>"$MNT/f"; rm "$MNT/f"; idle`,
		"program":              `cp "$0" "$MNT/p"; exec env ` + userRole + `=none "$MNT/p"`,
		"root":                 `cd "$MNT"; play root`,
		"mapped file":          `cd "$MNT"; play map`,
		"socket":               `cd "$MNT"; play socket`,
		"submount":             `mkdir "$MNT/sub"; mount -t tmpfs sub "$MNT/sub"; cd "$MNT/sub"; idle`,
		"bind mount":           `mkdir "$MNT/d" bind; mount --bind "$MNT/d" bind; cd bind; idle`,
		"a service's copy":     `cd "$MNT"; exec unshare -m --propagation slave sh -c "$IDLE"`,
		"a private copy":       `cd "$MNT"; exec unshare -m sh -c "$IDLE"`,
		"an idle, locked copy": `exec unshare -Urm sh -c "$IDLE"`,
	} {
		for _, kind := range []string{"ext4", "btrfs"} {
			t.Run(name+" on "+kind, func(t *testing.T) {
				b := newBed(t, kind)
				beneath := b.user(`mkdir -p "$MNT"; cd "$MNT"; exec 3>f; play socket`)
				b.start()
				user := b.user(script)
				b.free()
				b.lives(user, false)
				b.lives(beneath, true)
				b.contains(b.note, fmt.Sprintf("(process %d)", user))
			})
		}
	}
}

func TestStopKillsWhatIgnoresTerm(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.start()
	user := b.user(`mkfifo fifo; exec 3<>fifo 4>log; trap 'echo term >&4' TERM; cd "$MNT"; echo; while :; do read x <&3 || :; done`)
	b.free()
	b.lives(user, false)
	if log := b.sh("cat log"); log != "term" {
		t.Errorf("signals before the kill: %q", log)
	}
}

// The masters don't use the disk themselves, like those of Samba or PHP.
func TestStopOutrunsUsersThatAreReplaced(t *testing.T) {
	tier.Lab(t)
	const pool = `sh -c 'for i in 1 2 3; do
		while (cd "$MNT/lost+found" && echo && exec sleep 1h); [ $? -gt 128 ]; do :; done 2>/dev/null &
	done; exec sleep 1h'`
	for name, prefix := range map[string]string{"on the host": "exec ", "in a container": "exec unshare -m "} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, "ext4")
			b.start()
			master := b.user(prefix + pool)
			b.free()
			b.lives(master, true)
		})
	}
}

func TestStopEndsNoProcessWithoutNeed(t *testing.T) {
	tier.Lab(t)
	for _, c := range []struct{ name, script, note, after string }{
		{"a service's copy", `exec unshare -m --propagation slave sh -c "$IDLE"`, "", ""},
		{"a private copy", `exec unshare -m sh -c "$IDLE"`, "in the mount namespace of", ""},
		{"a container's volume", `mkdir v; exec unshare -m sh -c 'mount --bind "$MNT" v; mount -t tmpfs none /proc;'"$IDLE"`, "unmounted", ""},
		{"a sandbox that hides it", `exec unshare -m --propagation slave sh -c 'mount -t tmpfs cover srv;'"$IDLE"`, "", ""},
		{"ReadWritePaths", `exec unshare -m --propagation slave sh -c 'mount --rbind "$MNT/lost+found" "$MNT/lost+found";'"$IDLE"`, "unmounted", ""},
		{"a stack of copies", `exec unshare -m sh -c 'for i in 1 2 3; do mount --rbind "$MNT" "$MNT"; done;'"$IDLE"`, "unmounted", ""},
		{"a sandbox that binds its parent", `exec unshare -m --propagation slave sh -c 'mount --rbind srv srv;'"$IDLE"`, "", ""},
		{"a frozen file system", `fsfreeze -f "$MNT"; idle`, "thawed", ""},
		{"a reader of the device", `exec 3<$DEV; idle`, "", ""},
		{
			"a jail with the host's mounts",
			`mkdir -p dev/pts "$MNT/dev"; mount -t tmpfs pts dev/pts; mount --rbind dev "$MNT/dev"; cd dev; idle`, "unmounted", "mountpoint dev/pts",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, "ext4")
			b.start()
			user := b.user(c.script)
			b.free()
			b.lives(user, true)
			b.contains(b.note, c.note)
			b.sh(c.after)
		})
	}
}

func TestStopNamesWhatItMayNotEnd(t *testing.T) {
	tier.Lab(t)
	moveInit := func(b *bed, dir string) {
		b.sh(`ln -s ` + dir + ` /dev/cwd; kill -USR1 1; while [ -L /dev/cwd ]; do sleep 0.01; done`)
	}
	for why, occupy := range map[string]func(*bed){
		"sh (process 1)":       func(b *bed) { moveInit(b, `"$MNT"`); b.Cleanup(func() { moveInit(b, "/") }) },
		"mount.test (process":  func(b *bed) { b.Chdir(b.spec.Name) },
		"with the device open": func(b *bed) { b.user(`cd "$MNT"; exec 3<$DEV; idle`) },
		"the loop device":      func(b *bed) { b.attach(`srv/my\ files/image`) },
	} {
		t.Run(why, func(t *testing.T) {
			b := newBed(t, "ext4")
			b.start()
			t.Run("while it lasts", func(inner *testing.T) {
				b.T = inner
				occupy(b)
				b.fails(b.item.Stop, why)
				b.checks(service.Stopped, service.Running, "")
			})
			b.T = t
			b.free()
			if b.note != "" {
				t.Error(b.note)
			}
		})
	}
}

func TestStopNeverEndsFsck(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.start()
	fsck := b.user(`umount "$MNT"; play fsck`)
	b.fails(b.item.Stop, "with the device open")
	b.checks(service.Stopped, service.Failed, "is in use")
	b.lives(fsck, true)
}

func TestWhatIsNotItsOwnIsLeftAlone(t *testing.T) {
	tier.Lab(t)
	for _, c := range []struct {
		name, script string
		state        service.State
		why          string
		refused      bool
	}{
		{"a disk of the system", `mount $DEV /var/log; cd /var/log; idle`, service.Invalid, "own disk", true},
		{"the same, also at the path", `mount $DEV /var/log; mount $DEV "$MNT"; cd "$MNT"; idle`, service.Invalid, "own disk", true},
		{"another file system", `mount -t tmpfs other "$MNT"; cd "$MNT"; idle`, service.Invalid, "another file system", true},
		{"mounted elsewhere", `mount $DEV mnt; cd mnt; idle`, service.Failed, "/mnt", true},
		{"one directory of it", `mount $DEV mnt; mount --bind mnt/lost+found "$MNT"; idle`, service.Failed, "is mounted at", true},
		{"in a container", `exec unshare -m sh -c 'mount $DEV "$MNT"; cd "$MNT";'"$IDLE"`, service.Failed, "is in use", false},
		{"fsck", `play fsck`, service.Failed, "is in use", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, "ext4")
			defer b.sh(`[ "$(findmnt -no SOURCE /var/log | tail -1)" != $DEV ] || umount -l /var/log`)
			user := b.user(`mkdir -p mnt "$MNT"; ` + c.script)
			mounts := "grep -e $DEV -e other " + user.path("mountinfo") + " || :"
			before := b.sh(mounts)
			b.checks(service.Stopped, c.state, c.why)
			b.checks(service.Running, c.state, c.why)
			b.fails(b.item.Start, c.why)
			if err := b.item.Stop(b.within(patience)); (err != nil) != (c.state == service.Failed) {
				t.Errorf("stop: %v", err)
			}
			b.checks(service.Stopped, c.state, c.why)
			b.lives(user, true)
			if after := b.sh(mounts); after != before {
				t.Errorf("mounts before:\n%s\nafter:\n%s", before, after)
			}
			b.finds(c.refused, c.why)
		})
	}
}

func TestAStopEndsTheRightToUnmount(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.start()
	b.sh(`umount "$MNT"`)
	b.checks(service.Running, service.Stopped, "not mounted")
	b.sh(`mkdir mnt; mount $DEV mnt; mount -t tmpfs other "$MNT"`)
	b.free()
	b.sh(`mountpoint "$MNT"; mount $DEV mnt`)
	b.fails(b.item.Stop, "leaves it alone")
}

func TestABackupSparesAHolderOnTheSameLoopDevice(t *testing.T) {
	tier.Lab(t)
	b := newBed(t, "ext4")
	b.dev = b.attach("shared")
	b.spec.Mount.Device = b.dev
	b.restart()
	holder := b.user(`mkfs.ext4 -q $DEV; mkdir -p "$MNT"; exec unshare -m sh -c 'mount $DEV "$MNT"; cd "$MNT";'"$IDLE"`)
	b.stop()
	b.fails(b.item.Start, "is in use")
	stray := b.user(`mount $DEV "$MNT"; cd "$MNT"; idle`)
	b.checks(service.Stopped, service.Running, "")
	b.stop()
	b.lives(stray, false)
	b.lives(holder, true)
	b.sh(fmt.Sprintf("grep $DEV %s; kill %d", holder.path("mountinfo"), holder))

	// As the holder it wants the whole proof, also after a restart of the daemon.
	b.start()
	b.user(`exec unshare -m sh -c "$IDLE"`)
	b.restart()
	b.checks(service.Running, service.Running, "")
	b.free()
}
