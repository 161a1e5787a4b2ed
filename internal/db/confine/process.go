package confine

import (
	"fmt"
	"os"
	"strings"
)

// UserOfProcess returns the real user of a process. That user may signal it: see kill(2).
func UserOfProcess(pid int) (uid int, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, ids, _ := strings.Cut(string(text), "\nUid:") // the kernel escapes a newline in the process's name
	_, err = fmt.Sscan(ids, &uid)
	return uid, err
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
