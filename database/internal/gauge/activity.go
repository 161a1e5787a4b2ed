package gauge

import (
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
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path)
		// The name, in brackets, may hold spaces. The group is the third field after it (proc(5)).
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) > 2 && fields[2] == strconv.Itoa(group) {
			id, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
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
