// Package confine keeps root from acting on what a database's system user controls. That user can
// put a link, a pipe or another directory in the place of anything in its directories, at any
// moment. It also chooses every path and process number that the server reports.
//
// The drivers have three ways to reach a file, and test/rules forbids the others:
//   - [User] has the user's rights. A link works, and reaches no more than the server does.
//   - [Tree] has root's rights, for solevip's own files in and beside the data. It follows no link.
//   - [ReadConfig] and [WriteConfig] are for paths that the administrator chose.
//
// Reading a file's attributes is not confined. Of a kind of server, the package knows only the
// names of a few files.
package confine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// User is the system user of the server that has a data directory.
type User struct{ data string }

// To returns the user of a data directory. The first use establishes who that is, for the life of
// the process. Only the answer root is checked again at each use: a new disk is root's at first.
func To(data string) User { return User{filepath.Clean(data)} }

// identity is a user with its primary group.
type identity struct {
	uid, gid int
	shared   fs.FileInfo // the data directory, if it is another's and open to the user
}

var established sync.Map // an identity for each data directory; never root

// confined reports whether this process has more rights than the user.
func (id identity) confined() bool { return id.uid != 0 && os.Geteuid() == 0 }

// owns reports whether a directory is the user's.
func (id identity) owns(dir fs.FileInfo) bool {
	return ownerOf(dir) == id.uid || id.shared != nil && os.SameFile(dir, id.shared)
}

func (u User) identity() (identity, error) {
	if known, is := established.Load(u.data); is {
		return known.(identity), nil
	}
	id, err := u.find(u.expected())
	if err == nil && id.confined() {
		known, _ := established.LoadOrStore(u.data, id)
		id = known.(identity)
	}
	return id, err
}

// find returns the directory's owner, or the server's user if it shares the directory. It fails if
// another user could have chosen that directory. One that is missing where only root could create it
// counts as root's. The argument is the server's user, or 0 if that isn't known.
func (u User) find(server int) (identity, error) {
	r, err := walk(u.data)
	defer r.close()
	switch {
	case errors.Is(err, fs.ErrNotExist) && (r.exposed == "" || os.Geteuid() != 0):
		return identity{uid: os.Geteuid(), gid: os.Getegid()}, nil
	case err != nil:
		return identity{}, err
	}
	id := identityOf(ownerOf(r.info), groupOf(r.info))
	if os.Geteuid() != 0 {
		return id, nil
	}
	if member, is := groupSharer(r, server); is {
		id = member
	}
	switch {
	case r.link != "" && r.linker != id.uid:
		const what = "%s is a link of the user %s, and leads to %s, which belongs to %s"
		if id.uid == 0 {
			return id, refusal(what, r.link, UserName(r.linker), r.path, UserName(id.uid))
		}
		return id, linkRefusal(r.link, what, r.link, UserName(r.linker), r.path, UserName(id.uid))
	case id.uid == 0 && r.exposed != "":
		return id, refusal("%s belongs to root, but another user can replace %s", u.data, r.exposed)
	case id.uid == 0 && r.isOpen():
		return u.sharer(r, server)
	}
	return id, nil
}

// identityOf prefers the user's own group, because a file may have one that its owner lacks.
func identityOf(uid, gid int) identity {
	if uid == 0 {
		return identity{gid: gid}
	}
	if known, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		gid, _ = strconv.Atoi(known.Gid)
	}
	return identity{uid: uid, gid: gid}
}

func refusal(format string, args ...any) error {
	return problem.Problem{
		Code: problem.PathExposed, What: "solevip refuses to use this path: " + fmt.Sprintf(format, args...),
		Remedy: "put the real data directory back; give the directory that is there now to the server's " +
			"system user only if you have checked that it holds the server's data",
	}
}

// linkRefusal is for a link that solevip would follow if it were root's.
func linkRefusal(link, format string, args ...any) error {
	return problem.Problem{
		Code: problem.PathExposed, What: "solevip refuses to use this path: " + fmt.Sprintf(format, args...),
		Remedy:  "check that the link leads to the server's data, then give the link itself to root",
		Command: problem.Command("chown", "-h", "root", link),
	}
}

// Check says why the data directory can't be used: it was replaced, or has another owner now. A
// missing one is no error. No other method relies on this check.
func (u User) Check() error {
	id, err1 := u.identity()
	server := u.expected()
	if id.shared != nil { // the server's files are away during a rebuild
		server = id.uid
	}
	now, err2 := u.find(server)
	switch {
	case errors.Is(err1, fs.ErrNotExist) || errors.Is(err2, fs.ErrNotExist):
		return nil
	case err2 != nil:
		return err2
	case id.confined() && now.uid != id.uid:
		if _, err := os.Stat(u.data); err != nil {
			return nil
		}
		return problem.Problem{
			Code: problem.PathExposed,
			What: fmt.Sprintf("the data directory %s belongs to %s now, not to %s",
				u.data, UserName(now.uid), UserName(id.uid)),
			Remedy: "give it back; if the server's system user has changed, restart solevip",
		}
	}
	return err1
}

// IDs returns the numbers of the user and of its group.
func (u User) IDs() (uid, gid int, err error) {
	id, err := u.identity()
	return id.uid, id.gid, err
}

// OwnerNow returns whom [To] would take for the user of a path, and establishes nothing.
func OwnerNow(path string) (uid int, err error) {
	id, err := To(path).find(To(path).expected())
	return id.uid, err
}

// Runner returns as whom programs work on the data.
func (u User) Runner() (proc.User, error) {
	id, err := u.identity()
	if err != nil {
		return proc.User{}, err
	}
	return RunnerOf(id.uid)
}

// RunnerOf returns what runs a program as the user with a number.
func RunnerOf(uid int) (proc.User, error) {
	if uid == os.Geteuid() {
		return proc.User{}, nil
	}
	return proc.LookUpUser(UserName(uid))
}

// Do runs a function whose file operations have the user's rights. Goroutines and programs that it
// starts don't have them.
func (u User) Do(operations func() error) error {
	id, err := u.identity()
	if err != nil {
		return err
	}
	return id.do(operations)
}

func (id identity) do(operations func() error) error {
	if !id.confined() {
		return operations()
	}
	return actAs(id.uid, id.gid, operations)
}

var knownGroups sync.Map // by user; every check would read the system's files otherwise

// GroupsOf returns the groups that a user is a member of, such as ssl-cert.
func GroupsOf(uid int) (groups []int) {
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

// UserName returns the name of a user, or the number of one that has none.
func UserName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}
