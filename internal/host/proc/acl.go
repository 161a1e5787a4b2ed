package proc

import (
	"encoding/binary"
	"os"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
)

// Entries of an access list, as the kernel keeps it (linux/posix_acl_xattr.h): a version, then for each a tag, what it permits, and an id.
const (
	aclAttribute = "system.posix_acl_access"
	aclUser      = 0x02
	aclGroup     = 0x08
	aclWrite     = 0x2
)

// checkACL refuses a file that an access list lets somebody else write to. It is asked where the mode allows that: the bits of the group
// bound the list.
func checkACL(path string, as User) error {
	list := make([]byte, 4096)
	n, err := unix.Getxattr(path, aclAttribute, list)
	if err != nil || n < 4 {
		return nil // there is none
	}
	for e := list[4:n]; len(e) >= 8; e = e[8:] {
		tag, permits, id := binary.LittleEndian.Uint16(e), binary.LittleEndian.Uint16(e[2:]), binary.LittleEndian.Uint32(e[4:])
		whose := ""
		switch {
		case permits&aclWrite == 0 || id == 0:
		case tag == aclUser && int(id) != os.Geteuid() && (!as.named || id != as.uid):
			whose = "user " + userName(id)
		case tag == aclGroup && (!as.named || id != as.gid):
			whose = "group " + groupName(id)
		}
		if whose != "" {
			return exposed(path, problem.Fix{Program: []string{"setfacl", "-b"}}, "%s may write to %s by an access list", whose, path)
		}
	}
	return nil
}
