package proc

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
)

// User is as whom a program runs: a user of the machine with all its groups. The zero User is the daemon's own.
type User struct {
	named    bool
	uid, gid uint32
	groups   []uint32
}

// LookUpUser finds a user by "name" or "name:group"; the group then takes the place of the user's own first one.
// With "name?", a user that doesn't exist means the daemon's own.
// Only the machine's own files are asked (/etc/passwd, /etc/group): a directory may be down when it matters.
func LookUpUser(text string) (User, error) {
	name, group, grouped := strings.Cut(text, ":")
	name, optional := strings.CutSuffix(name, "?")
	found, err := user.Lookup(name)
	if _, unknown := errors.AsType[user.UnknownUserError](err); unknown && optional {
		return User{}, nil
	}
	if err != nil {
		return User{}, fmt.Errorf("there is no user %q on this machine", name)
	}
	u := User{named: true}
	if u.uid, err = id(found.Uid); err != nil {
		return User{}, fmt.Errorf("user %s: %w", name, err)
	}
	first := found.Gid
	if grouped {
		g, err := user.LookupGroup(group)
		if err != nil {
			return User{}, fmt.Errorf("there is no group %q on this machine", group)
		}
		first = g.Gid
	}
	if u.gid, err = id(first); err != nil {
		return User{}, fmt.Errorf("group of user %s: %w", name, err)
	}
	all, err := found.GroupIds()
	if err != nil {
		return User{}, fmt.Errorf("groups of user %s: %w", name, err)
	}
	for _, g := range all {
		n, err := id(g)
		if err != nil {
			return User{}, fmt.Errorf("groups of user %s: %w", name, err)
		}
		u.groups = append(u.groups, n)
	}
	return u, nil
}

func id(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	return uint32(n), err
}

// Chown gives a file to the user and its group. The zero User changes nothing.
func (u User) Chown(path string) error {
	if !u.named {
		return nil
	}
	return os.Chown(path, int(u.uid), int(u.gid))
}

// other reports whether the program must be given another identity than the daemon's.
func (u User) other() bool {
	return u.named && (int(u.uid) != os.Geteuid() || int(u.gid) != os.Getegid())
}
