// Package userspace tells one start of a machine's user space from the next. A soft reboot
// (systemd-soft-reboot.service(8)) stops and starts all units, but keeps the boot id and /run.
//
// A start is one run of systemd-tmpfiles-setup.service. [ID] names that run, and the run itself removes
// the files of [RemoveAtStart], before ordinary units start. The manager's own properties would not do:
// up to systemd 255 a soft reboot keeps UserspaceTimestamp, and there is no SoftRebootsCount.
//
// A new start is never evidence for fencing, because addresses and mounts can outlast a soft reboot.
package userspace

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/internal/host/systemctl"
)

// setupUnit runs once in each start. It refuses a manual stop, and so a restart.
const setupUnit = "systemd-tmpfiles-setup.service"

// known is kept, because no daemon outlives its user space.
var known atomic.Pointer[string]

// ID identifies this start of user space. It is "" without systemd, or if that doesn't answer.
func ID(ctx context.Context) string {
	if id := known.Load(); id != nil {
		return *id
	}
	if !systemctl.Booted() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	units, err := systemctl.Show(ctx, "InvocationID", setupUnit)
	if err != nil || units[0]["InvocationID"] == "" {
		return ""
	}
	id := units[0]["InvocationID"]
	known.Store(&id)
	return id
}

// rulesDir is below /run, so a rule lasts exactly as long as the files that it is for.
const rulesDir = "/run/tmpfiles.d"

// RemoveAtStart has the next start of user space remove the files that match an absolute pattern,
// whether or not a daemon runs then. It does nothing without systemd.
func RemoveAtStart(pattern string) error {
	if !systemctl.Booted() {
		return nil
	}
	return writeRule(rulesDir, pattern)
}

// special matches what tmpfiles.d(5) or a glob might not take literally. A wildcard stands in for it.
var special = regexp.MustCompile(`[^A-Za-z0-9/._-]+`)

func writeRule(dir, pattern string) error {
	path := filepath.Join(dir, fmt.Sprintf("solevip-%.4x.conf", sha256.Sum256([]byte(pattern))))
	text := "# Written by solevip. A soft reboot keeps /run, and these files must not outlast it.\n" +
		"r! " + special.ReplaceAllString(pattern, "*") + "\n"
	if old, _ := os.ReadFile(path); string(old) == text {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
