package lab

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// The functions of this file work in the network namespace of the calling thread.

func flushRuleset() error {
	var c nftables.Conn
	c.FlushRuleset()
	return c.Flush()
}

// tryGuardChains creates an empty chain in each family that the daemon's guard uses.
func tryGuardChains() error {
	var c nftables.Conn
	for _, family := range []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyARP} {
		emptyChain(&c, family, "trial", nftables.ChainHookInput)
	}
	return c.Flush()
}

func emptyChain(c *nftables.Conn, family nftables.TableFamily, name string, hook *nftables.ChainHook) *nftables.Chain {
	table := c.AddTable(&nftables.Table{Family: family, Name: "lab"})
	c.FlushTable(table)
	return c.AddChain(&nftables.Chain{
		Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter,
	})
}

// filterSwitch replaces the rules of the switch in one transaction.
func filterSwitch(cuts []Cut) error {
	// The kernel queues its replies for all rules before the first is read.
	c, err := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error { return c.SetReadBuffer(receiveBuffer) }))
	if err != nil {
		return err
	}
	chain := emptyChain(c, nftables.TableFamilyBridge, "cuts", nftables.ChainHookForward)
	drop := func(match []expr.Any) {
		c.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: append(match, &expr.Verdict{Kind: expr.VerdictDrop})})
	}
	for _, cut := range cuts {
		if cut.VRRP {
			drop(matchVRRP(unix.ETH_P_IP, 9))
			drop(matchVRRP(unix.ETH_P_IPV6, 6))
			continue
		}
		match := append(matchMeta(expr.MetaKeyIIFNAME, []byte(cut.From+"\x00")), matchMeta(expr.MetaKeyOIFNAME, []byte(cut.To+"\x00"))...)
		if cut.Loss > 0 {
			match = append(match, matchRandomly(cut.Loss)...)
		}
		drop(match)
	}
	return c.Flush()
}

func matchMeta(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Register: 1, Data: value}}
}

// matchVRRP takes the offset of the protocol number in the IP header.
func matchVRRP(etherType uint16, offset uint32) []expr.Any {
	const vrrp = 112
	return append(matchMeta(expr.MetaKeyPROTOCOL, binary.BigEndian.AppendUint16(nil, etherType)),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 1},
		&expr.Cmp{Register: 1, Data: []byte{vrrp}})
}

// matchRandomly compares numbers that fit into one byte, so the host's byte order doesn't matter.
func matchRandomly(percent int) []expr.Any {
	return []expr.Any{
		&expr.Numgen{Register: 1, Type: unix.NFT_NG_RANDOM, Modulus: 100},
		&expr.Cmp{Op: expr.CmpOpLt, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, uint32(percent))},
	}
}
