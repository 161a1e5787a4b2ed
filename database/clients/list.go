// Package clients decides who the clients of a database's primary are. It joins the kernel's
// connections with the server's sessions and counters. The package is pure: package clientwatch
// reads all that, and carries the list to the replicas.
//
//   - tracker.go follows the connections that the server has shown as sessions.
//   - brief.go judges those that ended before the server could show them.
//   - roster.go decides which clients are listed, and for how long.
//   - return.go checks that busy clients come back after a move.
package clients

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
)

// List is what the primary gives to the other members, after it has rehearsed these clients itself.
type List struct {
	Clients []dbstate.Client `json:"clients,omitempty"`
	// Lacks has the [dbstate.Finding.Needs] of that rehearsal. They come with the clients, because the
	// primary's report in the ledger may arrive later.
	Lacks []string `json:"lacks,omitempty"`
	// Terms has the [dbstate.Client.Terms] of each client from that rehearsal.
	Terms []string `json:"terms,omitempty"`
	// Members has the addresses of the members' interfaces, from which solevip's own probes come.
	Members []netip.Addr `json:"members,omitempty"`
}

// Version changes with any field.
func (l List) Version() string { return digest(l) }

// Digest is equal on members that rehearse the same clients, and "" without clients.
func (l List) Digest() string {
	if len(l.Clients) == 0 {
		return ""
	}
	return digest(l.Clients)
}

func digest(value any) string {
	text, _ := json.Marshal(value) // addresses and strings can't fail
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

// Request is a replica's request for the list. The primary answers once it has another version.
type Request struct {
	Version string `json:"version"`
	// Addrs are those of the replica's interfaces.
	Addrs []netip.Addr `json:"addrs,omitempty"`
}

func compareClients(a, b dbstate.Client) int {
	return cmp.Or(a.Addr.Compare(b.Addr), a.Local.Compare(b.Local), strings.Compare(a.User, b.User),
		strings.Compare(a.Database, b.Database), strings.Compare(a.Name, b.Name),
		strings.Compare(fmt.Sprint(a.TLS), fmt.Sprint(b.TLS)))
}
