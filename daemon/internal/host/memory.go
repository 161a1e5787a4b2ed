package host

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// LockMemory keeps the code and data that this process touches in memory. A holder must renew and
// release in time, even when the node is short of memory. Untouched reserves cost nothing, freed
// memory is returned, and child processes are not affected.
func LockMemory() error {
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err != nil {
		return fmt.Errorf("lock memory: %w (CAP_IPC_LOCK, or a higher RLIMIT_MEMLOCK)", err)
	}
	return nil
}
