package unit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/text/printable"
)

const cgroupMount = "/sys/fs/cgroup"

// cgroup is the unit's path in systemd's hierarchy, or "" for a kind of unit without processes. Some
// releases of systemd forget the cgroup of a stopped unit although processes are left in it.
func (s status) cgroup() string {
	if known := s.p["ControlGroup"]; known != "" || s.p["Slice"] == "" {
		return known
	}
	path, slice := "/", s.p["Slice"]
	if slice == "-.slice" {
		return path + s.id()
	}
	for i, c := range slice { // a-b.slice is below a.slice
		if c == '-' {
			path += slice[:i] + ".slice/"
		}
	}
	return path + slice + "/" + s.id()
}

// hierarchy finds systemd's tree of cgroups, of version 2 or 1.
func hierarchy(mount string) (string, error) {
	for _, dir := range []string{mount, filepath.Join(mount, "systemd")} {
		if _, err := os.Stat(filepath.Join(dir, "cgroup.procs")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("systemd's cgroups are not in %s", mount)
}

// processes lists those in the units' cgroups and below. A zero stands for a process whose number
// the kernel doesn't show, such as one that hangs in its exit.
func processes(mount string, units []status) (pids []int, err error) {
	root, err := hierarchy(mount)
	if err != nil {
		return nil, err
	}
	collect := func(path string, e fs.DirEntry, err error) error {
		var text []byte
		if err == nil && e.IsDir() {
			text, err = os.ReadFile(filepath.Join(path, "cgroup.procs"))
		}
		for word := range strings.FieldsSeq(string(text)) {
			pid, _ := strconv.Atoi(word)
			pids = append(pids, pid)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) || errors.Is(err, errors.ErrUnsupported) {
			return nil // the cgroup is gone, or it is threaded and its parent lists the processes
		}
		return err
	}
	for _, s := range units {
		if s.cgroup() == "" {
			continue
		}
		dir := filepath.Join(root, s.cgroup())
		if err := filepath.WalkDir(dir, collect); err != nil {
			return nil, err
		}
		if events, _ := os.ReadFile(filepath.Join(dir, "cgroup.events")); len(pids) == 0 && strings.Contains(string(events), "populated 1") {
			pids = append(pids, 0)
		}
	}
	return pids, nil
}

// signal sends a signal to the units' processes, and names them. It reads the cgroups again when it
// has a handle of each process, so that a reused number harms no other process.
func signal(units []status, sig syscall.Signal) (names string) {
	pids, _ := processes(cgroupMount, units)
	names = nameProcesses(pids)
	var handles []*os.Process
	for _, pid := range pids {
		if pid <= 1 || pid == os.Getpid() {
			continue
		}
		if p, err := os.FindProcess(pid); err == nil {
			handles = append(handles, p)
		}
	}
	pids, _ = processes(cgroupMount, units)
	for _, p := range handles {
		if slices.Contains(pids, p.Pid) {
			_ = p.Signal(sig) // the next look shows whether it worked
		}
		_ = p.Release()
	}
	return names
}

func nameProcesses(pids []int) string {
	const most = 3
	var names []string
	for _, pid := range pids[:min(len(pids), most)] {
		name := "a process that is ending"
		if comm, err := proc.Read(pid, procfs.Proc.Comm); err == nil {
			name = fmt.Sprintf("process %d (%s)", pid, printable.Line(comm))
		}
		names = append(names, name)
	}
	if len(pids) > most {
		names = append(names, fmt.Sprintf("and %d more", len(pids)-most))
	}
	return strings.Join(names, ", ")
}
