package portfilter

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Table is the nftables table for one server. It has no owner, so it outlasts the process that
// wrote it, and a saved firewall that contains it still loads.
type Table struct{ Name string }

// priority comes after IPVS and all address translation, so the chain sees what the socket sees.
const priority = 400

func (t Table) table() *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: t.Name}
}

// Install drops new connections to the ports, except at the allowed addresses. It replaces the
// table's content in one transaction.
func (t Table) Install(ports []uint16, allowed []netip.Prefix) error {
	c, table := new(nftables.Conn), t.table()
	c.AddTable(table)
	c.DelTable(table)
	c.AddTable(table)
	chain := c.AddChain(&nftables.Chain{
		Table: table, Name: "input", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityRef(priority),
	})
	check := c.AddChain(&nftables.Chain{Table: table, Name: "addresses"})
	for _, p := range allowed {
		c.AddRule(&nftables.Rule{Table: table, Chain: check, Exprs: acceptDestination(p)})
	}
	c.AddRule(&nftables.Rule{Table: table, Chain: check, Exprs: []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}})
	for _, port := range ports {
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: jumpIfNew(port, check)})
	}
	return t.wrap(c.Flush())
}

func jumpIfNew(port uint16, to *nftables.Chain) []expr.Any {
	const destinationPort = 2
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: destinationPort, Len: 2},
		&expr.Cmp{Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: tcpFlags, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		&expr.Cmp{Register: 1, Data: []byte{syn}},
		&expr.Verdict{Kind: expr.VerdictJump, Chain: to.Name},
	}
}

func acceptDestination(p netip.Prefix) []expr.Any {
	family, offset, size := byte(unix.NFPROTO_IPV6), uint32(destination6), uint32(p.Addr().BitLen()/8)
	if p.Addr().Is4() {
		family, offset = unix.NFPROTO_IPV4, destination4
	}
	rule := []expr.Any{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{family}}}
	if p.Bits() > 0 {
		mask := net.CIDRMask(p.Bits(), p.Addr().BitLen())
		rule = append(rule,
			&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size},
			&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Mask: mask, Xor: make([]byte, size)},
			&expr.Cmp{Register: 1, Data: p.Masked().Addr().AsSlice()})
	}
	return append(rule, &expr.Verdict{Kind: expr.VerdictAccept})
}

// Exists reports whether the kernel has the table.
func (t Table) Exists() (bool, error) {
	all, err := new(nftables.Conn).ListTablesOfFamily(nftables.TableFamilyINet)
	return slices.ContainsFunc(all, func(found *nftables.Table) bool { return found.Name == t.Name }), t.wrap(err)
}

// Remove deletes the table, if it exists.
func (t Table) Remove() error {
	c := new(nftables.Conn)
	c.AddTable(t.table())
	c.DelTable(t.table())
	return t.wrap(c.Flush())
}

func (t Table) wrap(err error) error {
	if err != nil {
		return fmt.Errorf("nftables table %s: %w", t.Name, err)
	}
	return nil
}
