package balance

import (
	"net/netip"
	"time"
)

// SyncRole is one of the kernel's two threads that synchronise connections between nodes.
type SyncRole string

// The roles. ipvsadm calls them master and backup.
const (
	Sender   SyncRole = "sender"
	Receiver SyncRole = "receiver"
)

// Sync is the settings of such a thread.
type Sync struct {
	Interface string
	ID        uint8
	Group     netip.AddrPort
	TTL       uint8
	MaxLength uint16 // 0: the kernel derives it from the MTU
}

// Matches reports whether a running thread has these settings.
func (s Sync) Matches(running Sync) bool {
	if s.MaxLength == 0 {
		running.MaxLength = 0
	}
	return s == running
}

// SyncLinger is how long a thread goes on after a group has moved. The kernel collects connections
// for up to three seconds before it sends them, and discards them when the sender is stopped.
const SyncLinger = 4 * time.Second

// SyncRoles says which threads a node needs: it sends for what it holds, and receives for the
// rest. A virtual server without a group may get packets on any node, so it needs both.
func SyncRoles(servers []*VirtualServer, held map[string]bool) map[SyncRole]bool {
	roles := map[SyncRole]bool{}
	for _, v := range servers {
		if v.Group == "" || held[v.Group] {
			roles[Sender] = true
		}
		if !held[v.Group] {
			roles[Receiver] = true
		}
	}
	return roles
}
