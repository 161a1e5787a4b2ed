package confine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	onlyPath   = unix.O_PATH
	noFollow   = unix.O_NOFOLLOW
	noTerminal = unix.O_NOCTTY
)

// actAs changes for one thread the ids by which the kernel checks access to files. That drops
// root's capabilities over files, and no others: see setfsuid(2).
func actAs(uid, gid int, operations func() error) error {
	groups := append([]int{gid}, GroupsOf(uid)...)
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // a thread that can't change back stays locked, and ends with this function
		own, err := unix.Getgroups()
		if err == nil {
			err = become(uid, gid, groups)
		}
		if err != nil {
			done <- fmt.Errorf("act as user %d: %w", uid, err)
			return
		}
		err = operations()
		if become(0, os.Getegid(), own) == nil {
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}

// become reads the id back, because setfsuid reports no failure.
func become(uid, gid int, groups []int) error {
	if err := errors.Join(unix.Setgroups(groups), unix.Setfsgid(gid), unix.Setfsuid(uid)); err != nil {
		return err
	}
	if now, _ := unix.SetfsuidRetUid(-1); now != uid {
		return unix.EPERM
	}
	return nil
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
func groupOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }

// targetOf reads a link by its handle.
func targetOf(link *os.File) (string, error) {
	target := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(int(link.Fd()), "", target)
	return string(target[:max(n, 0)]), err
}

// giveAway changes the owner of an entry by its handle.
func giveAway(file *os.File, id identity) error {
	if err := unix.Fchownat(int(file.Fd()), "", id.uid, id.gid, unix.AT_EMPTY_PATH); err != nil {
		return &fs.PathError{Op: "chown", Path: pathOf(file), Err: err}
	}
	return nil
}

func hasAccessList(path string) bool {
	n, _ := unix.Getxattr(path, "system.posix_acl_access", nil)
	return n > 0
}

// withName returns the same open file with another name, which its errors then have.
func withName(file *os.File, name string) *os.File {
	if file == nil {
		return nil
	}
	fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return file
	}
	file.Close()
	return os.NewFile(uintptr(fd), name)
}
