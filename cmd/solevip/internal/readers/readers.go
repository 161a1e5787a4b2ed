// Package readers decides which local users may read the whole status: root, the daemon's user, and
// the members of the system group solevip. It doesn't decide what the others see.
package readers

import (
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strconv"

	"github.com/solevip/solevip/internal/host/sockdiag"
)

// Group is the system group whose members may read the status.
const Group = "solevip"

// Choose passes a request to whole if its TCP connection belongs to a local user who may read the
// whole status. Every other request goes to limited, also if the user can't be found.
func Choose(whole, limited http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, found := findUser(r); found && mayRead(id) {
			whole.ServeHTTP(w, r)
		} else {
			limited.ServeHTTP(w, r)
		}
	})
}

// findUser asks the kernel who owns the client's end of a request's connection.
func findUser(r *http.Request) (id int, found bool) {
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if !isTCP || err != nil {
		return 0, false
	}
	server := netip.AddrPortFrom(local.AddrPort().Addr().Unmap(), local.AddrPort().Port())
	kernel, err := sockdiag.Dial()
	if err != nil {
		return 0, false
	}
	defer kernel.Close()
	sockets, _ := kernel.Between(client.Port(), server.Port()) // one address family may be missing
	for _, s := range sockets {
		// The kernel reports root as the owner of some sockets that their process has closed.
		if s.Local == client && s.Remote == server && s.Inode != 0 {
			return int(s.User), true
		}
	}
	return 0, false
}

func mayRead(id int) bool {
	if id == 0 || id == os.Geteuid() {
		return true
	}
	u, err := user.LookupId(strconv.Itoa(id))
	if err != nil {
		return false
	}
	group, err := user.LookupGroup(Group)
	if err != nil {
		return false
	}
	groups, err := u.GroupIds()
	return err == nil && slices.Contains(groups, group.Gid)
}
