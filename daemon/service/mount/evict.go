package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/text/printable"
)

// termGrace is the time between SIGTERM and SIGKILL. An interactive shell ignores the first, and
// the group is down meanwhile.
const termGrace = 3 * time.Second

// eviction frees a device in rounds, during one stop.
type eviction struct {
	note   func(string)
	grace  time.Duration
	rounds int
	termed map[process]time.Time
	began  time.Time // of the first signal
	outrun bool      // new users still came after the grace

	// What it did, and the last note on that.
	thawed, ended, unmounted []string
	noted                    string

	// What was in the way in the last whole round.
	obstacles []string
	refused   error
}

func newEviction(note func(string), grace time.Duration) *eviction {
	return &eviction{note: note, grace: grace, termed: map[process]time.Time{}}
}

// round unmounts what it can, and signals the users of the rest. The first round only unmounts in
// the daemon's namespace, which is all that most stops need.
func (e *eviction) round(ctx context.Context, v view) error {
	procfs, err := unix.Open("/proc", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /proc: %w", err)
	}
	defer unix.Close(procfs)
	if v.mounted != nil && !v.confined && mountOfPath(procfs, v.path) == v.mounted.ID && thaw(v.path) {
		e.thawed = []string{v.path}
	}
	left, refused := unmountAll(ctx, procfs, v.all, v.mounts, func(m *mountinfo.Info) error {
		args := []string{"-c"} // without it, umount would stat the path
		if e.detaches(v, v.all, m) {
			args = append(args, "-l")
		}
		_, err := run(ctx, "umount", append(args, m.Mountpoint))
		if err == nil && m.Mountpoint != v.path {
			e.unmounted = append(e.unmounted, m.Mountpoint)
		}
		return err
	})
	if e.rounds++; e.rounds == 1 || len(v.mounts) > 0 && len(left) == 0 {
		return nil
	}

	s := &search{
		procfs: procfs, device: v.device, superblocks: []uint64{v.device.number},
		busy: map[int]bool{}, locked: map[string]bool{}, sockets: map[string]map[string]bool{},
	}
	s.add(v.all, left, v.mounts)
	var copies []string
	if !v.confined {
		copies = e.unmountCopies(ctx, v, s)
	}
	users, signalled := e.signalUsers(ctx, v, s)
	if !signalled {
		s.deep = true
		users, _ = e.signalUsers(ctx, v, s)
	}
	if ctx.Err() == nil {
		e.obstacles, e.refused = append(users, copies...), refused
	}
	e.report()
	return nil
}

// detaches reports whether to unmount lazily, which keeps out the successors of ended users. The
// stop still waits until the device is free. The remaining users must then be found by the device's
// number, which the files of btrfs and of submounts don't have.
func (e *eviction) detaches(v view, all table, m *mountinfo.Info) bool {
	return e.outrun && !v.confined && superblock(m) == v.device.number && len(all.withSubmounts(table{m})) == 1
}

// thaw undoes fsfreeze, and reports whether there was one. A frozen file system would keep its
// device after the unmount, and have no path by which to thaw it.
func thaw(path string) bool {
	const fiThaw = 0xc0045878
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return unix.IoctlSetInt(fd, fiThaw, 0) == nil
}

// unmountCopies adds the other namespaces to the search, and names the copies that are left there.
// It unmounts only after the daemon's namespace is done, since most copies follow that by themselves.
func (e *eviction) unmountCopies(ctx context.Context, v view, s *search) (names []string) {
	for _, n := range otherNamespaces(v.all) {
		var all table
		n.enter(func() { all, _ = readTable(s.procfs, "thread-self/mountinfo") })
		copies := all.of(v.device)
		left := all.withSubmounts(copies)
		if len(copies) > 0 && len(v.mounts) == 0 {
			n.enter(func() {
				left, _ = unmountAll(ctx, s.procfs, all, copies, func(m *mountinfo.Info) error {
					flags := unix.UMOUNT_NOFOLLOW
					if e.detaches(v, all, m) {
						flags |= unix.MNT_DETACH
					}
					err := unix.Unmount(m.Mountpoint, flags)
					// The kernel locks the mounts that a user namespace has inherited.
					if err == unix.EINVAL && mountOfPath(s.procfs, m.Mountpoint) == m.ID {
						s.locked[n.id] = true
					}
					return err
				})
			})
			name := copies[0].Mountpoint + " in the mount namespace of " + n.owner
			if len(left) == 0 {
				e.unmounted = append(e.unmounted, name)
			} else {
				names = append(names, name)
			}
		}
		s.add(all, left, copies)
	}
	return names
}

// signalUsers names the processes that are in the way, and signals those that may be ended.
func (e *eviction) signalUsers(ctx context.Context, v view, s *search) (names []string, signalled bool) {
	self := process(os.Getpid())
	for _, p := range processes() {
		if ctx.Err() != nil || p.isKernelThread() || v.confined && p.namespace() != self.namespace() {
			continue
		}
		// It is opened first, so that no signal reaches a later process with the same ID.
		pidfd, err := unix.PidfdOpen(int(p), 0)
		if err != nil {
			continue
		}
		switch uses, hasDevice := s.examine(p, pidfd); {
		case hasDevice && (uses || len(v.mounts) == 0): // to end fsck or resize2fs may cost the data
			names = append(names, p.String()+" with the device open")
		case uses && (p == 1 || p == self):
			names = append(names, p.String())
		case uses && ctx.Err() == nil:
			names, signalled = append(names, p.String()), true
			e.signal(p, pidfd)
		}
		unix.Close(pidfd)
	}
	return names, signalled
}

func (e *eviction) signal(p process, pidfd int) {
	if since, ok := e.termed[p]; ok {
		if time.Since(since) >= e.grace {
			_ = unix.PidfdSendSignal(pidfd, unix.SIGKILL, nil, 0) // the next round finds a survivor
		}
	} else if name := p.String(); unix.PidfdSendSignal(pidfd, unix.SIGTERM, nil, 0) == nil {
		e.termed[p], e.ended = time.Now(), append(e.ended, name)
		e.began = cmp.Or(e.began, time.Now())
		e.outrun = time.Since(e.began) >= e.grace
	}
}

// report notes all that was done so far, because the status shows only the newest note.
func (e *eviction) report() {
	var parts []string
	add := func(verb string, names []string) {
		if len(names) > 0 {
			parts = append(parts, verb+" "+list(names))
		}
	}
	add("thawed", e.thawed)
	add("terminated", e.ended)
	add("unmounted", e.unmounted)
	if text := strings.Join(parts, "; "); text != e.noted {
		e.noted = text
		e.note("to unmount the file system, solevip " + text)
	}
}

// failure explains why the device is still in use.
func (e *eviction) failure(v view) error {
	if all := slices.Concat(e.obstacles, kernelUsers(v.path)); len(all) > 0 {
		return errors.New("the file system is still busy: " + list(all))
	}
	if e.refused != nil {
		return e.refused
	}
	return errors.New(printable.Line(v.use()))
}

func list(names []string) string { return printable.Line(printable.ListFirst(names, 8)) }
