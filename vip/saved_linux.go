package vip

import (
	"errors"
	"fmt"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// People save their firewall with "nft list ruleset", which lists the guard, too. Loading that file
// makes a copy of the tables. A copy has no owner, and its live elements belong to an old permit.
// So nothing of it is adopted, and it is replaced as a whole.

// isCopy reports whether nft made one of the tables. It stores a note with each set that it makes,
// and no release of this package does that for a set of IPv4 addresses.
func (g *guard) isCopy() (bool, error) {
	for _, set := range []*nftables.Set{g.four.guarded, g.arpFour.guarded} {
		if _, noted, err := g.findSet(set); noted || err != nil {
			return noted, err
		}
	}
	return false, nil
}

// findSet reports whether a set exists, and whether it has a note (NFTA_SET_USERDATA).
func (g *guard) findSet(set *nftables.Set) (exists, noted bool, err error) {
	replies, err := g.sock.Execute(message(nftType(unix.NFT_MSG_GETSET), 0, byte(set.Table.Family), 0, nameOf(set)))
	if errors.Is(err, unix.ENOENT) {
		return false, false, nil
	}
	if err != nil {
		g.drain()
		return false, false, fmt.Errorf("nftables set %s %s: %w", g.name, set.Name, err)
	}
	for _, r := range replies {
		for kind, value := range attributes(r.Data[min(4, len(r.Data)):]) {
			noted = noted || kind == unix.NFTA_SET_USERDATA && len(value) > 0
		}
	}
	return true, noted, nil
}

// replace deletes the tables and installs closed ones in one transaction, so that no packet passes
// in between. The kernel gives no owner to a table that was made without one.
func (g *guard) replace(p plan) error {
	present, err := g.tables()
	if err != nil {
		return err
	}
	g.use(p)
	g.pool = nil
	err = g.claimTables(func() error {
		for _, t := range []*nftables.Table{g.inet, g.arp} {
			if _, is := present[byte(t.Family)]; is {
				g.queue.deleteTable(t)
			}
		}
		g.addTables()
		g.addContent()
		return g.commit()
	})
	if err != nil {
		return err
	}
	return g.settle()
}
