package proc

import (
	"fmt"
	"os"
	"slices"

	"github.com/prometheus/procfs"
)

// Runs reports whether any other process in this network namespace has this in its environment, as
// NAME=VALUE.
func Runs(with string) bool {
	here, _ := os.Readlink("/proc/self/ns/net")
	all, _ := procfs.AllProcs()
	for _, p := range all {
		if there, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", p.PID)); err == nil && there != here {
			continue
		}
		if environ, _ := p.Environ(); p.PID != os.Getpid() && slices.Contains(environ, with) {
			return true
		}
	}
	return false
}
