package gauge

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// DiskWork is a sign of life of a server's processes. It changes with each 16 MB that they read from
// disks or write to them, so a few lines in a log don't count.
func DiskWork(processes ...int) (sum uint64) {
	for _, id := range processes {
		sum += counters(id, "read_bytes:", "write_bytes:")
	}
	return sum >> 24
}

// GroupWork is a sign of life of a process group. It changes with each read and each write.
func GroupWork(group int) (sum uint64) {
	for _, id := range Processes() {
		if stat := StatOf(id); stat.State != "" && stat.Group == group {
			sum += counters(id, "rchar:", "wchar:")
		}
	}
	return sum
}

func counters(process int, names ...string) (sum uint64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", process))
	for line := range strings.Lines(string(text)) {
		for _, name := range names {
			if value, is := strings.CutPrefix(line, name); is {
				n, _ := strconv.ParseUint(strings.TrimSpace(value), 10, 64)
				sum += n
			}
		}
	}
	return sum
}

// Processes lists the IDs of this machine's processes.
func Processes() (ids []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*")
	for _, path := range paths {
		id, _ := strconv.Atoi(filepath.Base(path))
		ids = append(ids, id)
	}
	return ids
}

// Stat is a part of proc_pid_stat(5). It is zero for a process that is gone.
type Stat struct {
	State                  string
	Parent, Group, Threads int
	Used, Born             uint64 // clock ticks of processor time, and from the machine's boot
	Forked                 bool   // and has started no program since
	Exiting                bool   // it runs none of its code any more
}

// StatOf reads the state of a process.
func StatOf(id int) Stat {
	const exiting, forkNoExec = 0x4, 0x40 // PF_EXITING and PF_FORKNOEXEC in the kernel's sched.h
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id))
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // the name, field 2, may hold spaces
	if len(fields) < 20 {
		return Stat{}
	}
	field := func(number int) uint64 {
		n, _ := strconv.ParseUint(fields[number-3], 10, 64)
		return n
	}
	return Stat{
		State: fields[0], Parent: int(field(4)), Group: int(field(5)), Threads: int(field(20)),
		Used: field(14) + field(15), Born: field(22), Forked: field(9)&forkNoExec != 0, Exiting: field(9)&exiting != 0,
	}
}
