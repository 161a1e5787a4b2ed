package shutdown

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/local"
)

// Title is a process's command line, or "" if it has ended. It may hold a secret.
func Title(p local.Process) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.ID))
	return strings.ReplaceAll(string(text), "\x00", " ")
}

// Command is the child of one of the server's processes, such as the shell of restore_command. It
// is zero where there is none.
func Command(parent int) local.Process {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path)
		// The state and the parent follow the name, which is in brackets (proc(5)).
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) > 1 && parent > 0 && fields[1] == strconv.Itoa(parent) {
			id, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			return local.ProcessOf(id)
		}
	}
	return local.Process{}
}
