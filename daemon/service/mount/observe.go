package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/service"
)

// observer finds an item's state, and remembers which file system is the item's own.
type observer struct {
	spec service.Spec
	// started is true from a start, or a holder's sight of the mount, until a stop is proved.
	started bool
	// owesStop is true after a start from the state Stopped, even one that was refused. Until the
	// stop is proved the item isn't Invalid, because that would cost the node its power.
	owesStop bool
	last     service.State
	// owned is the device that a stop may free, whatever becomes of its name. It is forgotten as soon
	// as it is free, because another disk may get its number.
	owned device
	seen  string // the device that was last mounted at the path

	tagged      device // blkid's last answer
	taggedAmong string // the mounts for which that answer holds
}

// view is what the kernel says at one moment.
type view struct {
	path    string // without symbolic links
	device  device
	all     table
	mounts  table           // those of the device
	mounted *mountinfo.Info // the one of them at the path, or nil
	claimed bool            // the device is taken although it has no mount in this namespace
	// confined says that other namespaces may be other nodes, which are neither counted nor touched.
	// That is so for a loop device on a backup: the nodes of a lab share one kernel.
	confined bool
	refusal  *service.Finding // why the item can't be started, or nil
}

func (v view) inUse() bool { return len(v.mounts) > 0 || v.claimed && !v.confined }

// use describes a device that is in use, but not at the path.
func (v view) use() string {
	if len(v.mounts) > 0 {
		return fmt.Sprintf("%s is mounted at %s", v.device.node, v.mounts[0].Mountpoint)
	}
	return v.device.node + " is in use: in another mount namespace, after umount -l, or by a program such as fsck"
}

func (o *observer) inspect(ctx context.Context, expected service.State) (service.Result, error) {
	v, err := o.observe(ctx, false)
	switch {
	case err != nil:
		return service.Result{}, err
	case v.mounted != nil:
		o.started = o.started || expected == service.Running
		if why := v.fault(wantsReadOnly(o.spec.Mount.Options)); why != "" {
			return service.Result{State: service.Failed, Why: why}, nil
		}
		return service.Result{State: service.Running}, nil
	case v.inUse():
		// This may be the shared disk, so no other node may mount it. Invalid would allow that.
		return service.Result{State: service.Failed, Why: v.use()}, nil
	case v.refusal != nil && !o.started && !o.owesStop:
		return service.Result{State: service.Invalid, Why: v.refusal.What}, nil
	case expected == service.Running:
		return service.Result{State: service.Stopped, Why: "the file system is not mounted"}, nil
	}
	o.started, o.owesStop = false, false
	// A tag is not judged, because only a search of all disks would prove that none has it.
	return service.Result{State: service.Stopped, NoDevice: !v.device.exists() && udevLink(o.spec.Mount.Device) == ""}, nil
}

// observe takes a view. Only with search does it read disks that are not mounted.
func (o *observer) observe(ctx context.Context, search bool) (v view, err error) {
	if v.refusal = unsupported(o.spec.Mount); v.refusal != nil {
		return v, nil
	}
	v.path = resolve(o.spec.Name)
	if v.all, err = ownTable(); err != nil {
		return v, err
	}
	v.device, err = o.findDevice(ctx, v, search)
	if errors.Is(err, errNoBlockDevice) {
		return view{refusal: refusal("device", useOtherKind, "%v", err)}, nil
	}
	if err != nil {
		return v, err
	}
	v.confined = v.device.isLoop() && !o.started
	if v.mounts = v.all.of(v.device); len(v.mounts) == 0 {
		if v.claimed, err = v.device.claimed(ctx); err != nil {
			return v, err
		}
	}
	if why := v.wrongDevice(); why != "" && !o.owned.exists() {
		return view{refusal: refusal("device", useSharedDisk, "%s %s", o.spec.Mount.Device, why)}, nil
	}
	for _, m := range v.mounts.at(v.path) {
		if m.Root == "/" || m.FSType == "btrfs" { // otherwise it is a bind mount of one directory
			v.mounted, o.owned, o.seen = m, v.device, v.device.node
			return v, nil
		}
	}
	if !v.inUse() {
		o.owned = device{}
	} else if o.started {
		o.owned = v.device
	}
	v.refusal = v.wrongPath()
	return v, nil
}

func (o *observer) findDevice(ctx context.Context, v view, search bool) (device, error) {
	if o.owned.exists() {
		return o.owned, nil
	}
	name := o.spec.Mount.Device
	link := udevLink(name)
	d, err := deviceAt(cmp.Or(link, name))
	// A disk that was lost while it was mounted has no name, or has come back as another device.
	for _, m := range v.all.at(v.path) {
		if lost := (device{m.Source, superblock(m)}); lost.vanished() || !d.exists() && err == nil && m.Source == name {
			return lost, nil
		}
	}
	if err != nil || link == "" {
		return d, err
	}
	// udev doesn't know a file system that another node has made since this one booted.
	if !d.exists() && search {
		d, err = deviceTagged(ctx, name)
	} else if !d.exists() {
		d, err = o.findMounted(ctx, v.all)
	}
	if likely := o.likelyDevice(v, search); likely.exists() && (err != nil || d.exists() && d != likely) {
		if tagged, err := deviceTagged(ctx, name, likely.node); err != nil || tagged.exists() {
			return tagged, err
		}
	}
	return d, err
}

// likelyDevice tells the disk from a snapshot with the same tag: it is the one that is or was at the
// path. A search for what to mount doesn't go by the past, because devices get other numbers.
func (o *observer) likelyDevice(v view, search bool) (d device) {
	if here := v.all.at(v.path); len(here) > 0 {
		d, _ = deviceAt(here[0].Source)
	} else if !search {
		d, _ = deviceAt(o.seen)
	}
	return d
}

// findMounted searches the mounted devices for the tag, once for each set of mounts.
func (o *observer) findMounted(ctx context.Context, all table) (device, error) {
	var sources []string
	var among strings.Builder
	for _, m := range all {
		if strings.HasPrefix(m.Source, "/dev/") {
			sources = append(sources, m.Source)
			fmt.Fprintln(&among, m.ID, m.Source, m.Mountpoint)
		}
	}
	if len(sources) == 0 {
		return device{}, nil
	}
	if among.String() != o.taggedAmong {
		d, err := deviceTagged(ctx, o.spec.Mount.Device, sources...)
		if err != nil {
			return d, err
		}
		o.tagged, o.taggedAmong = d, among.String()
	}
	return o.tagged, nil
}

// wrongDevice says why the device can't be the shared file system, or returns "".
func (v view) wrongDevice() string {
	switch system := v.mounts.at(systemPaths...); {
	case len(system) > 0:
		return "is this node's own disk, mounted at " + system[0].Mountpoint
	case !v.claimed:
		return ""
	case v.device.hasPartitions():
		return "has partitions, and is in use"
	}
	return v.device.otherUse()
}

// wrongPath says why nothing may be mounted at the path, or returns nil.
func (v view) wrongPath() *service.Finding {
	const remedy = "name an empty directory"
	if slices.Contains(systemPaths, v.path) {
		return refusal("path", remedy, "a mount at %s would hide the system's files", v.path)
	}
	if sandboxed() {
		return refusal("", "remove that setting", "solevip's unit has a setting such as PrivateTmp or ProtectSystem, so no other unit would see the mount")
	}
	if other := v.all.at(v.path); len(other) > 0 {
		return refusal("path", correctOrFree, "another file system is mounted at %s: %s (%s)", v.path, other[0].Source, other[0].FSType)
	}
	if info, err := os.Stat(v.path); err == nil && !info.IsDir() || errors.Is(err, unix.ENOTDIR) {
		return refusal("path", remedy, "%s is not a directory", v.path)
	}
	return nil
}

// fault says why the mounted file system doesn't work, or returns "".
func (v view) fault(readOnly bool) string {
	m := v.mounted
	options := m.Options + "," + m.VFSOptions
	cover := v.all.at(v.path).where(func(c *mountinfo.Info) bool { return c.Parent == m.ID && superblock(c) != superblock(m) })
	switch {
	case v.device.vanished():
		return "the device " + v.device.node + " has vanished"
	case len(cover) > 0:
		return cover[0].Source + " is mounted on top of the file system"
	case isShutDown(m):
		return "the file system has shut down; see dmesg"
	case readOnly || slices.Contains([]string{"erofs", "iso9660", "squashfs"}, m.FSType):
		return ""
	case hasOption(options, "ro") || hasOption(options, "emergency_ro"):
		return "the file system is read-only; see dmesg"
	}
	return ""
}

// isShutDown asks what the kernel answers from memory. A thread that waited for a dead disk would
// keep the daemon from reloading.
func isShutDown(m *mountinfo.Info) bool {
	if strings.HasPrefix(m.FSType, "ext") { // its stat goes on working
		_, err := unix.Getxattr(m.Mountpoint, "trusted.solevip", nil)
		return err == unix.EIO
	}
	return unix.Stat(m.Mountpoint, new(unix.Stat_t)) == unix.EIO
}
