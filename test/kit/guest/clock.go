package guest

import (
	"fmt"
	"os"
	"runtime"
	"strings"
)

// clockOption returns the kernel option that states the frequency of the time stamp counter, or ""
// if it is unknown. A kernel that measures the frequency under emulation can be wrong many times
// over, and so is its clock from then on. On an x86 host, guests read the host's counter, and the
// host's BogoMIPS are twice its frequency in MHz.
func clockOption() string {
	info, err := os.ReadFile("/proc/cpuinfo")
	if err != nil || runtime.GOARCH != "amd64" {
		return ""
	}
	for line := range strings.Lines(string(info)) {
		var bogoMIPS float64
		if _, err := fmt.Sscanf(line, "bogomips : %f", &bogoMIPS); err == nil {
			return fmt.Sprintf(" tsc_early_khz=%.0f", bogoMIPS/2*1000)
		}
	}
	return ""
}
