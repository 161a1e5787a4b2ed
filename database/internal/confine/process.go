package confine

import (
	"os"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/internal/host/proc"
)

// UserOfProcess returns the real user of a process. That user may signal it: see kill(2).
func UserOfProcess(pid int) (uid int, err error) {
	status, err := proc.Read(pid, procfs.Proc.NewStatus)
	return int(status.UIDs[0]), err
}

// Runs reports whether a process is the user's. All are if the user is root, or if this process
// isn't.
func (u User) Runs(pid int) bool {
	id, err := u.identity()
	if err != nil || !id.confined() {
		return err == nil
	}
	uid, err := UserOfProcess(pid)
	return err == nil && uid == id.uid
}

// Owns reports whether a directory is the user's.
func (u User) Owns(dir os.FileInfo) bool {
	id, err := u.identity()
	return err == nil && id.owns(dir)
}
