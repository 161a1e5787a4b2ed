package local

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"
)

const noFollow = unix.O_NOFOLLOW

// actAs changes for one thread the ids by which the kernel checks access to files. That drops root's
// capabilities over files, and no others: see setfsuid(2).
func actAs(uid, gid int, operations func() error) error {
	groups := append([]int{gid}, groupsOf(uid)...)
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

var knownGroups sync.Map // by user; every look would read the system's files otherwise

// groupsOf are the groups that a user is a member of, such as ssl-cert.
func groupsOf(uid int) (groups []int) {
	if known, is := knownGroups.Load(uid); is {
		return known.([]int)
	}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		names, _ := u.GroupIds()
		for _, name := range names {
			if id, err := strconv.Atoi(name); err == nil {
				groups = append(groups, id)
			}
		}
	}
	knownGroups.Store(uid, groups)
	return groups
}
