package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Flags of a table (linux/netfilter/nf_tables.h). An owned table can be changed by its owner's socket alone (Linux
// 5.12); a persistent one outlives the socket (6.9). Ownership without persistence would take the guard away with the
// daemon, so it is both or neither.
const (
	tableOwner   = 0x2
	tablePersist = 0x4
)

const tableHandle = 4 // NFTA_TABLE_HANDLE

// claimTables runs a transaction that makes the tables or takes them over: as their owner if that
// is wanted and possible, and otherwise without one.
func (g *guard) claimTables(transaction func() error) error {
	wanted := g.owned
	err := transaction()
	denied := errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES)
	if err != nil && !denied && wanted {
		g.owned = false // an older kernel, or tables that were made without ownership
		err = transaction()
	}
	if err == nil {
		return nil
	}
	g.owned = wanted
	if owned, listErr := g.anyFlag(tableOwner); denied && listErr == nil && owned {
		return fmt.Errorf("nftables table %s is owned by another process: a daemon of the same cluster runs in this network namespace; stop it first", g.name)
	}
	return fmt.Errorf("nftables table %s: %w", g.name, err)
}

// addTables queues the empty tables. Those that exist keep their content.
func (g *guard) addTables() {
	var flags uint32
	if g.owned {
		flags = tableOwner | tablePersist
	}
	g.queue.addTable(g.inet, flags)
	g.queue.addTable(g.arp, flags)
}

// transact sends messages as one transaction. Only the last asks for an answer, because some
// hundred answers overflow the socket. The kernel reports any failure before that answer.
func (g *guard) transact(messages []netlink.Message) error {
	if len(messages) == 0 {
		return nil
	}
	begin := message(unix.NFNL_MSG_BATCH_BEGIN, 0, unix.NFPROTO_UNSPEC, unix.NFNL_SUBSYS_NFTABLES, nil)
	end := message(unix.NFNL_MSG_BATCH_END, 0, unix.NFPROTO_UNSPEC, unix.NFNL_SUBSYS_NFTABLES, nil)
	all := slices.Concat([]netlink.Message{begin}, messages, []netlink.Message{end})
	all[len(messages)].Header.Flags |= netlink.Acknowledge
	if _, err := g.sock.SendMessages(all); err != nil {
		return err
	}
	_, err := g.sock.Receive()
	return err
}

// message is a request with netfilter's header: family, version, resource id.
func message(kind netlink.HeaderType, flags netlink.HeaderFlags, family byte, resource uint16, attributes []byte) netlink.Message {
	header := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	return netlink.Message{
		Header: netlink.Header{Type: kind, Flags: flags | netlink.Request},
		Data:   append(header, attributes...),
	}
}

func nftType(kind uint16) netlink.HeaderType {
	return netlink.HeaderType(unix.NFNL_SUBSYS_NFTABLES<<8 | kind)
}

// table is one of our tables as the kernel has it.
type table struct {
	flags  uint32
	handle uint64 // of this very table: another one of the same name has another
}

// tables lists our tables, by family. By hand, as the nftables library reads flags in the wrong byte order.
func (g *guard) tables() (map[byte]table, error) {
	replies, err := g.sock.Execute(message(nftType(unix.NFT_MSG_GETTABLE), netlink.Dump, unix.NFPROTO_UNSPEC, 0, nil))
	if err != nil {
		g.drain()
		return nil, fmt.Errorf("list of nftables tables: %w", err)
	}
	found := map[byte]table{}
	for _, r := range replies {
		family := r.Data[0]
		if family != byte(g.inet.Family) && family != byte(g.arp.Family) {
			continue
		}
		attributes, err := netlink.NewAttributeDecoder(r.Data[4:])
		if err != nil {
			return nil, fmt.Errorf("list of nftables tables: %w", err)
		}
		attributes.ByteOrder = binary.BigEndian
		var name string
		var t table
		for attributes.Next() {
			switch attributes.Type() {
			case unix.NFTA_TABLE_NAME:
				name = attributes.String()
			case unix.NFTA_TABLE_FLAGS:
				t.flags = attributes.Uint32()
			case tableHandle:
				t.handle = attributes.Uint64()
			}
		}
		if name == g.name {
			found[family] = t
		}
	}
	return found, nil
}

// exists reports whether an earlier life left its tables.
func (g *guard) exists() (bool, error) {
	tables, err := g.tables()
	return len(tables) == 2, err
}

// alone reports whether no other cluster has tables in this network namespace.
func (g *guard) alone() (bool, error) {
	tables, err := g.conn.ListTablesOfFamily(g.inet.Family)
	if err != nil {
		g.drain()
		return false, fmt.Errorf("list of nftables tables: %w", err)
	}
	return !slices.ContainsFunc(tables, func(t *nftables.Table) bool {
		return t.Name != g.name && strings.HasPrefix(t.Name, tablePrefix)
	}), nil
}

// anyFlag reports whether one of our tables has a flag.
func (g *guard) anyFlag(flag uint32) (bool, error) {
	tables, err := g.tables()
	for _, t := range tables {
		if t.flags&flag != 0 {
			return true, err
		}
	}
	return false, err
}

// generation numbers the state of all of nftables in this network namespace: every change by anybody counts it up.
func (g *guard) generation() (uint32, error) {
	replies, err := g.sock.Execute(message(nftType(unix.NFT_MSG_GETGEN), 0, unix.NFPROTO_UNSPEC, 0, nil))
	if err != nil {
		g.drain()
		return 0, fmt.Errorf("nftables generation: %w", err)
	}
	for _, r := range replies {
		attributes, err := netlink.NewAttributeDecoder(r.Data[4:])
		if err != nil {
			return 0, fmt.Errorf("nftables generation: %w", err)
		}
		attributes.ByteOrder = binary.BigEndian
		for attributes.Next() {
			if attributes.Type() == unix.NFTA_GEN_ID {
				return attributes.Uint32(), nil
			}
		}
	}
	return 0, errors.New("nftables generation: no answer")
}

// handles lists the rules of our chains. The kernel never gives a handle of a table out twice. By
// hand, as the nftables library can't read the rules of [guard.judge].
func (g *guard) handles() (map[string][]uint64, error) {
	chains := g.chains()
	if g.judges {
		chains = append(chains, g.judging()...)
	}
	all := map[string][]uint64{}
	for _, c := range chains {
		replies, err := g.sock.Execute(message(nftType(unix.NFT_MSG_GETRULE), netlink.Dump, byte(c.Table.Family), 0, nameOfChain(c)))
		if err != nil {
			g.drain()
			return nil, fmt.Errorf("rules of nftables chain %s %s: %w", g.name, c.Name, err)
		}
		handles := []uint64{}
		for _, r := range replies {
			for kind, value := range attributes(r.Data[min(4, len(r.Data)):]) {
				if kind == unix.NFTA_RULE_HANDLE && len(value) == 8 {
					handles = append(handles, binary.BigEndian.Uint64(value))
				}
			}
		}
		all[chainKey(c)] = handles
	}
	return all, nil
}

func chainKey(c *nftables.Chain) string { return fmt.Sprintf("%d %s", c.Table.Family, c.Name) }

// intact reports whether the tables are as installed. It is cheap while nobody changes any ruleset.
func (g *guard) intact() (bool, error) {
	gen, err := g.generation()
	if err != nil {
		return false, err
	}
	if !g.settled || gen == g.gen {
		return g.settled, nil
	}
	tables, err := g.tables()
	if err != nil || !maps.Equal(tables, g.installed) {
		return false, err
	}
	rules, err := g.handles()
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for key, want := range g.rules {
		if !slices.Equal(rules[key], want) {
			return false, nil
		}
	}
	for set, want := range g.fixed() {
		have := map[subject]bool{}
		if err := g.elements(set, func(s subject, _ time.Duration) { have[s] = true }); err != nil {
			return false, nil // a set that can't be read is no guard
		}
		if len(have) != len(want) || slices.ContainsFunc(want, func(s subject) bool { return !have[s] }) {
			return false, nil
		}
	}
	g.gen = gen
	return true, nil
}
