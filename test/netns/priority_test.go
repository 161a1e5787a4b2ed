package netns_test

import (
	"os"
	"strings"
)

// The daemons of tests play machines, though on the kernel's own boot: so they don't run in real time, before the tests that watch them.
func init() {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // there is none where no daemon runs
	os.Setenv("SOLEVIP_BOOT_ID", strings.TrimSpace(string(boot)))
}
