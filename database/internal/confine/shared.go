package confine

import (
	"cmp"
	"io/fs"
	"os"
	"slices"
	"sync"
)

// A server may reach its data directory by the rights of a group, so the owner needn't be its user.

var expectedUsers sync.Map // by data directory

// Expect names the user as whom the server runs, before the first use. The server's user must not
// be able to choose it. It counts only for a directory that this user shares with the owner.
func (u User) Expect(uid int) {
	if uid != 0 {
		expectedUsers.Store(u.data, uid)
	}
}

func (u User) expected() int {
	known, _ := expectedUsers.Load(u.data)
	uid, _ := known.(int)
	return uid
}

// serverEntries belong to the server's user. The last three take their place during a rebuild.
var serverEntries = []string{"ibdata1", "mysql", "PG_VERSION", ".solevip-leaving", ".solevip-old", ".solevip-new"}

// serverOf returns the owner of the server's own files in a directory, or 0.
func serverOf(r route) int {
	for _, name := range serverEntries {
		if info, err := os.Lstat(pathOf(r.file) + "/" + name); err == nil && ownerOf(info) != 0 {
			return ownerOf(info)
		}
	}
	return 0
}

// groupSharer returns the server's user, if its group may replace every entry of another's directory.
func groupSharer(r route, server int) (identity, bool) {
	owner, group, mode := ownerOf(r.info), groupOf(r.info), r.info.Mode()
	if mode&0o070 != 0o070 || mode&fs.ModeSticky != 0 || group == 0 {
		return identity{}, false
	}
	id := identityOf(cmp.Or(server, serverOf(r)), -1)
	id.shared = r.info
	member := id.gid == group || slices.Contains(GroupsOf(id.uid), group)
	if server == 0 && owner != 0 {
		// The owner may be the server's user, who chooses the mode and the names of the files.
		member = id.gid == group && identityOf(owner, group).gid != group
	}
	if id.gid < 0 {
		id.gid = group
	}
	return id, member && id.uid != 0 && id.uid != owner
}

// sharer returns the server's user if it has files in a directory of root's that others may write
// to. Where nothing names that user, it is the owner of any file. A folder may be a backup's.
func (u User) sharer(r route, server int) (identity, error) {
	server = cmp.Or(server, serverOf(r))
	entries, err := os.ReadDir(pathOf(r.file))
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && ownerOf(info) != 0 && (ownerOf(info) == server || server == 0 && !info.IsDir()) {
			id := identityOf(ownerOf(info), groupOf(info))
			id.shared = r.info
			return id, nil
		}
	}
	if err == nil && r.info.Mode()&fs.ModeSticky == 0 {
		err = refusal("%s belongs to root, but other users can write to it", u.data)
	}
	return identity{}, err
}
