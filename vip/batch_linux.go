package vip

import (
	"encoding/binary"
	"errors"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

const fieldLength = 1 // NFTA_SET_FIELD_LEN

// batch collects the changes of one transaction. The nftables library has its own, but that can't
// carry a table's flags, a set's typeof, or the direction of a tracked connection.
type batch struct {
	messages []netlink.Message
	err      error // of a rule that could not be encoded
}

// commit sends what is queued. A packet sees all of it, or nothing.
func (g *guard) commit() error {
	b := g.queue
	g.queue = batch{}
	if b.err != nil {
		return b.err
	}
	return g.committed(g.transact(b.messages))
}

func (b *batch) add(kind uint16, flags netlink.HeaderFlags, t *nftables.Table, body []byte) {
	b.messages = append(b.messages, message(nftType(kind), flags, byte(t.Family), 0, body))
}

func (b *batch) addTable(t *nftables.Table, flags uint32) {
	body := attribute(nil, unix.NFTA_TABLE_NAME, text(t.Name))
	b.add(unix.NFT_MSG_NEWTABLE, netlink.Create, t, attribute(body, unix.NFTA_TABLE_FLAGS, number(flags)))
}

func (b *batch) deleteTable(t *nftables.Table) {
	b.add(unix.NFT_MSG_DELTABLE, 0, t, attribute(nil, unix.NFTA_TABLE_NAME, text(t.Name)))
}

// addSet leaves a set alone that exists. From Linux 6.2 it must then have the same flags and
// fields, so these can't change between releases.
func (b *batch) addSet(s *nftables.Set) {
	var flags uint32
	body := nameOf(s)
	if s.HasTimeout {
		flags |= unix.NFT_SET_TIMEOUT
	}
	if s.Concatenation {
		flags |= nftables.NFT_SET_CONCAT
		field := nested(unix.NFTA_LIST_ELEM, attribute(nil, fieldLength, number(lengthOf6))) // a link's name is as long
		body = append(body, nested(unix.NFTA_SET_DESC, nested(nftables.NFTA_SET_DESC_CONCAT, append(field, field...)))...)
	}
	body = attribute(body, unix.NFTA_SET_FLAGS, number(flags))
	body = attribute(body, unix.NFTA_SET_KEY_TYPE, number(s.KeyType.GetNFTMagic()))
	body = attribute(body, unix.NFTA_SET_KEY_LEN, number(s.KeyType.Bytes))
	body = attribute(body, unix.NFTA_SET_ID, number(uint32(len(b.messages)))) // required, though rules use the name
	notes := typeOf(s.KeyType)
	if s.KeyByteOrder == binaryutil.NativeEndian {
		notes = userdata.AppendUint32(notes, userdata.NFTNL_UDATA_SET_KEYBYTEORDER, hostOrderKey)
	}
	if notes != nil {
		body = attribute(body, unix.NFTA_SET_USERDATA, func(b []byte) []byte { return append(b, notes...) })
	}
	b.add(unix.NFT_MSG_NEWSET, netlink.Create, s.Table, body)
}

func (b *batch) flushSet(s *nftables.Set) { b.add(unix.NFT_MSG_DELSETELEM, 0, s.Table, nameOf(s)) }

func (b *batch) addElements(s *nftables.Set, subjects []subject) {
	b.messages = append(b.messages, adding(s, entriesOf(subjects, 0, false))...)
}

// emptyChain makes a chain, or deletes the rules of one that exists.
func (b *batch) emptyChain(c *nftables.Chain) {
	hook := attribute(nil, unix.NFTA_HOOK_HOOKNUM, number(uint32(*c.Hooknum)))
	hook = attribute(hook, unix.NFTA_HOOK_PRIORITY, number(uint32(*c.Priority)))
	body := attribute(append(chainName(c), nested(unix.NFTA_CHAIN_HOOK, hook)...), unix.NFTA_CHAIN_TYPE, text(string(c.Type)))
	b.add(unix.NFT_MSG_NEWCHAIN, netlink.Create, c.Table, body)
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, nameOfChain(c))
}

func (b *batch) deleteChain(c *nftables.Chain) {
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, nameOfChain(c))
	b.add(unix.NFT_MSG_DELCHAIN, 0, c.Table, chainName(c))
}

func (b *batch) addRule(c *nftables.Chain, rule []expr.Any) {
	var list []byte
	for _, e := range rule {
		encoded, err := encode(c.Table, e)
		list, b.err = append(list, nested(unix.NFTA_LIST_ELEM, encoded)...), errors.Join(b.err, err)
	}
	b.add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, c.Table, append(nameOfChain(c), nested(unix.NFTA_RULE_EXPRESSIONS, list)...))
}

func (b *batch) deleteRule(c *nftables.Chain, handle uint64) {
	body := attribute(nameOfChain(c), unix.NFTA_RULE_HANDLE, func(b []byte) []byte { return binary.BigEndian.AppendUint64(b, handle) })
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, body)
}

// encode leaves an expression to the library, unless it loads an address of a connection: the
// library omits the direction.
func encode(t *nftables.Table, e expr.Any) ([]byte, error) {
	ct, is := e.(*expr.Ct)
	if !is || ct.Key == expr.CtKeySTATUS {
		return expr.Marshal(byte(t.Family), e)
	}
	b := attribute(nil, unix.NFTA_CT_KEY, number(uint32(ct.Key)))
	b = attribute(b, unix.NFTA_CT_DREG, number(ct.Register))
	b = attribute(b, unix.NFTA_CT_DIRECTION, func(b []byte) []byte { return append(b, byte(ct.Direction)) })
	return append(attribute(nil, unix.NFTA_EXPR_NAME, text("ct")), nested(unix.NFTA_EXPR_DATA, b)...), nil
}

// chainName names a chain in a message about chains.
func chainName(c *nftables.Chain) []byte {
	return attribute(attribute(nil, unix.NFTA_CHAIN_TABLE, text(c.Table.Name)), unix.NFTA_CHAIN_NAME, text(c.Name))
}

// nameOfChain names a chain in a message about rules.
func nameOfChain(c *nftables.Chain) []byte {
	return attribute(attribute(nil, unix.NFTA_RULE_TABLE, text(c.Table.Name)), unix.NFTA_RULE_CHAIN, text(c.Name))
}

func nested(kind uint16, inner []byte) []byte {
	return attribute(nil, kind|unix.NLA_F_NESTED, func(b []byte) []byte { return append(b, inner...) })
}

func number(n uint32) func([]byte) []byte {
	return func(b []byte) []byte { return binary.BigEndian.AppendUint32(b, n) }
}

func text(s string) func([]byte) []byte {
	return func(b []byte) []byte { return append(append(b, s...), 0) }
}
