package mount

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/proc"
)

// process is a process ID. The methods return zero values for a process that has ended.
type process int

func processes() (all []process) {
	listed, _ := procfs.AllProcs()
	for _, p := range listed {
		all = append(all, process(p.PID))
	}
	slices.Sort(all)
	return all
}

func (p process) path(name string) string { return fmt.Sprintf("/proc/%d/%s", int(p), name) }

func (p process) link(name string) string {
	target, _ := os.Readlink(p.path(name))
	return target
}

func (p process) String() string {
	return fmt.Sprintf("%s (process %d)", readText(p.path("comm")), int(p))
}

func (p process) namespace() string    { return p.link("ns/mnt") }
func (p process) isKernelThread() bool { return p.link("exe") == "" }

// search finds out whether a process keeps a file system busy. It goes by mounts and never by
// paths, which differ between namespaces, and may lead below the mount point.
type search struct {
	procfs      int // the open directory /proc
	device      device
	superblocks []uint64
	busy        map[int]bool    // by ID, for all known mounts: whether it must go
	locked      map[string]bool // the namespaces whose copy ends only with them
	// deep adds mapped files and sockets. The maps of a process that hangs elsewhere can block their
	// reader, so they are the last resort.
	deep    bool
	sockets map[string]map[string]bool // by network namespace: the Unix sockets that have a path
}

// add records a namespace's mounts: all, those that have yet to go, and those of the device.
func (s *search) add(all, left, ofDevice table) {
	for _, m := range all {
		s.busy[m.ID] = slices.Contains(left, m)
		if s.busy[m.ID] && slices.Contains(ofDevice, m) {
			s.superblocks = append(s.superblocks, superblock(m))
		}
	}
}

// examine reports whether a process uses the file system, and whether it has the device open.
func (s *search) examine(p process, pidfd int) (uses, hasDevice bool) {
	uses = s.locked[p.namespace()]
	for _, name := range []string{"cwd", "root", "exe"} {
		uses = uses || s.isBusy(mountOfPath(s.procfs, p.path(name)), p.path(name))
	}
	files, _ := os.ReadDir(p.path("fd"))
	for _, file := range files {
		fd := file.Name()
		switch target := p.link("fd/" + fd); {
		case target == s.device.node:
			hasDevice = true
		case uses:
		case strings.HasPrefix(target, "/"):
			uses = s.isBusy(mountOfFile(s.procfs, strconv.Itoa(int(p)), fd), p.path("fd/"+fd))
		case s.deep && strings.HasPrefix(target, "socket:") && s.namedSockets(p)[target]:
			uses = s.isBoundThere(pidfd, fd)
		}
	}
	return uses || s.deep && s.hasMapped(p), hasDevice
}

// isBusy judges a file by its mount. After a lazy unmount no table has that, and the file's cached
// attributes decide.
func (s *search) isBusy(mount int, path string) bool {
	if busy, known := s.busy[mount]; known || mount < 0 {
		return busy
	}
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, 0, &st)
	return err == nil && unix.Mkdev(st.Dev_major, st.Dev_minor) == s.device.number
}

func (s *search) hasMapped(p process) bool {
	maps, _ := proc.Read(int(p), procfs.Proc.ProcMaps)
	return slices.ContainsFunc(maps, func(m *procfs.ProcMap) bool {
		return m.Pathname != "" && slices.Contains(s.superblocks, m.Dev)
	})
}

func (s *search) namedSockets(p process) map[string]bool {
	network := p.link("ns/net")
	if s.sockets[network] == nil {
		s.sockets[network] = map[string]bool{}
		for line := range strings.Lines(readText(p.path("net/unix"))) {
			if fields := strings.Fields(line); len(fields) > 7 {
				s.sockets[network]["socket:["+fields[6]+"]"] = true
			}
		}
	}
	return s.sockets[network]
}

// isBoundThere asks a process's Unix socket for its file: the name that it was bound to may be
// relative, or may have been removed.
func (s *search) isBoundThere(pidfd int, fd string) bool {
	const openSocketFile = unix.SIOCPROTOPRIVATE // SIOCUNIXFILE
	number, _ := strconv.Atoi(fd)
	socket, err := unix.PidfdGetfd(pidfd, number, 0)
	if err != nil {
		return false
	}
	defer unix.Close(socket)
	if family, _ := unix.GetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_DOMAIN); family != unix.AF_UNIX {
		return false
	}
	file, err := unix.IoctlRetInt(socket, openSocketFile)
	if err != nil {
		return false
	}
	defer unix.Close(file)
	own := strconv.Itoa(file)
	return s.isBusy(mountOfFile(s.procfs, "self", own), "/proc/self/fd/"+own)
}

// kernelUsers names what keeps a mount busy without being a process.
func kernelUsers(path string) (users []string) {
	below := func(file string) bool { return strings.HasPrefix(file+"/", path+"/") }
	for _, loop := range glob("/sys/block/loop*") {
		if below(readText(loop + "/loop/backing_file")) {
			users = append(users, "the loop device /dev/"+filepath.Base(loop))
		}
	}
	for _, file := range swapAreas() {
		if below(file) {
			users = append(users, "the swap file "+file)
		}
	}
	if threads := readText("/proc/fs/nfsd/threads"); threads != "" && threads != "0" {
		users = append(users, "perhaps the NFS server, which belongs below the mount in services")
	}
	return users
}
