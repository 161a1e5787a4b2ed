package guard

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/nlraw"
	"github.com/solevip/solevip/vip/internal/subject"
)

const fieldLength = 1 // NFTA_SET_FIELD_LEN

// batch collects the changes of one transaction. The batch of the nftables library can't carry a
// table's flags, a set's typeof, or the direction of a tracked connection.
type batch struct {
	messages []netlink.Message
	err      error // of a rule that could not be encoded
}

func (b *batch) add(kind uint16, flags netlink.HeaderFlags, t *nftables.Table, body []byte) {
	b.messages = append(b.messages, message(nftType(kind), flags, byte(t.Family), 0, body))
}

func (b *batch) addTable(t *nftables.Table, flags uint32) {
	body := nlraw.AppendAttr(nil, unix.NFTA_TABLE_NAME, text(t.Name))
	b.add(unix.NFT_MSG_NEWTABLE, netlink.Create, t, nlraw.AppendAttr(body, unix.NFTA_TABLE_FLAGS, number(flags)))
}

func (b *batch) deleteTable(t *nftables.Table) {
	b.add(unix.NFT_MSG_DELTABLE, 0, t, nlraw.AppendAttr(nil, unix.NFTA_TABLE_NAME, text(t.Name)))
}

// removeTable deletes a table if it exists. A creation without flags leaves an existing table as it is.
func (b *batch) removeTable(t *nftables.Table) {
	b.add(unix.NFT_MSG_NEWTABLE, netlink.Create, t, nlraw.AppendAttr(nil, unix.NFTA_TABLE_NAME, text(t.Name)))
	b.deleteTable(t)
}

// addSet creates a set unless it exists. From Linux 6.2 an existing set must have the same flags
// and fields, so these can't change between releases.
func (b *batch) addSet(s *nftables.Set) {
	var flags uint32
	body := setName(s)
	if s.HasTimeout {
		flags |= unix.NFT_SET_TIMEOUT
	}
	if s.Dynamic {
		flags |= unix.NFT_SET_EVAL
	}
	if s.Concatenation {
		flags |= nftables.NFT_SET_CONCAT
		// Both fields have 16 bytes: the name of a link, and an IPv6 address.
		field := nested(unix.NFTA_LIST_ELEM, nlraw.AppendAttr(nil, fieldLength, number(lengthOf6)))
		body = append(body, nested(unix.NFTA_SET_DESC, nested(nftables.NFTA_SET_DESC_CONCAT, append(field, field...)))...)
	}
	body = nlraw.AppendAttr(body, unix.NFTA_SET_FLAGS, number(flags))
	body = nlraw.AppendAttr(body, unix.NFTA_SET_KEY_TYPE, number(s.KeyType.GetNFTMagic()))
	body = nlraw.AppendAttr(body, unix.NFTA_SET_KEY_LEN, number(s.KeyType.Bytes))
	// The kernel requires an id, although the rules refer to the set by name.
	body = nlraw.AppendAttr(body, unix.NFTA_SET_ID, number(uint32(len(b.messages))))
	userData := typeOf(s.KeyType)
	if s.KeyByteOrder == binaryutil.NativeEndian {
		userData = userdata.AppendUint32(userData, userdata.NFTNL_UDATA_SET_KEYBYTEORDER, hostOrderKey)
	}
	if userData != nil {
		body = nlraw.AppendAttr(body, unix.NFTA_SET_USERDATA, func(b []byte) []byte { return append(b, userData...) })
	}
	b.add(unix.NFT_MSG_NEWSET, netlink.Create, s.Table, body)
}

func (b *batch) flushSet(s *nftables.Set) { b.add(unix.NFT_MSG_DELSETELEM, 0, s.Table, setName(s)) }

func (b *batch) addElements(s *nftables.Set, subjects []subject.Key) {
	b.messages = append(b.messages, adding(s, Entries(subjects, 0, false))...)
}

// emptyChain creates a chain, or deletes the rules of one that exists.
func (b *batch) emptyChain(c *nftables.Chain) {
	hook := nlraw.AppendAttr(nil, unix.NFTA_HOOK_HOOKNUM, number(uint32(*c.Hooknum)))
	hook = nlraw.AppendAttr(hook, unix.NFTA_HOOK_PRIORITY, number(uint32(*c.Priority)))
	body := nlraw.AppendAttr(append(chainName(c), nested(unix.NFTA_CHAIN_HOOK, hook)...), unix.NFTA_CHAIN_TYPE, text(string(c.Type)))
	b.add(unix.NFT_MSG_NEWCHAIN, netlink.Create, c.Table, body)
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, ruleChain(c))
}

func (b *batch) deleteChain(c *nftables.Chain) {
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, ruleChain(c))
	b.add(unix.NFT_MSG_DELCHAIN, 0, c.Table, chainName(c))
}

func (b *batch) addRule(c *nftables.Chain, rule []expr.Any) {
	var list []byte
	for _, e := range rule {
		encoded, err := encode(c.Table, e)
		list, b.err = append(list, nested(unix.NFTA_LIST_ELEM, encoded)...), errors.Join(b.err, err)
	}
	b.add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, c.Table, append(ruleChain(c), nested(unix.NFTA_RULE_EXPRESSIONS, list)...))
}

func (b *batch) deleteRule(c *nftables.Chain, handle uint64) {
	body := nlraw.AppendAttr(ruleChain(c), unix.NFTA_RULE_HANDLE, func(b []byte) []byte { return binary.BigEndian.AppendUint64(b, handle) })
	b.add(unix.NFT_MSG_DELRULE, 0, c.Table, body)
}

// encode encodes an expression. The library does that, except where it would omit an attribute.
func encode(t *nftables.Table, e expr.Any) ([]byte, error) {
	switch e := e.(type) {
	case *expr.Ct:
		switch e.Key {
		case unix.NFT_CT_SRC_IP, unix.NFT_CT_SRC_IP6, unix.NFT_CT_DST_IP, unix.NFT_CT_DST_IP6:
			return namedExpression("ct", trackedAddress(e)), nil
		}
	case *expr.Payload:
		if e.CsumFlags != 0 && e.CsumType == expr.CsumTypeNone {
			b, err := expr.MarshalExprData(byte(t.Family), e)
			b = nlraw.AppendAttr(b, unix.NFTA_PAYLOAD_CSUM_FLAGS, number(e.CsumFlags))
			return namedExpression("payload", b), err
		}
	}
	return expr.Marshal(byte(t.Family), e)
}

func namedExpression(name string, attributes []byte) []byte {
	return append(nlraw.AppendAttr(nil, unix.NFTA_EXPR_NAME, text(name)), nested(unix.NFTA_EXPR_DATA, attributes)...)
}

// trackedAddress encodes the load of a connection's address, with its direction.
func trackedAddress(ct *expr.Ct) []byte {
	b := nlraw.AppendAttr(nil, unix.NFTA_CT_KEY, number(uint32(ct.Key)))
	b = nlraw.AppendAttr(b, unix.NFTA_CT_DREG, number(ct.Register))
	return nlraw.AppendAttr(b, unix.NFTA_CT_DIRECTION, func(b []byte) []byte { return append(b, byte(ct.Direction)) })
}

// These constants come from nft (include/datatype.h, expression.h). nft stores them with its sets,
// so they are stable.
const (
	hostOrderKey, bigEndianKey                    = 1, 2
	payloadExpression, metaExpression, concatList = 7, 9, 13
	rawTransportHeader                            = 3
)

// typeOf returns the user data that makes nft list a target set as "typeof @th,64,128". nft can't
// load a set of numbers without it. Other key types need none.
func typeOf(key nftables.SetDatatype) []byte {
	numbered := func(values ...uint32) (b []byte) {
		for i, v := range values {
			b = userdata.Append(b, userdata.Type(i), binary.NativeEndian.AppendUint32(nil, v))
		}
		return b
	}
	expression := func(kind uint32, fields []byte) []byte { return userdata.Append(numbered(kind), 1, fields) }
	description := expression(payloadExpression, numbered(0, 0, rawTransportHeader, 8*header.NDTarget, 8*lengthOf6))
	switch key {
	case anyTarget:
	case sequence:
		description = expression(payloadExpression, numbered(0, 0, rawTransportHeader, 8*header.TCPSequence, 32))
	case targetOnLink:
		link := expression(metaExpression, numbered(unix.NFT_META_IIFNAME))
		description = expression(concatList, userdata.Append(userdata.Append(nil, 0, link), 1, description))
	default:
		return nil
	}
	return userdata.Append(numbered(bigEndianKey), userdata.NFTNL_UDATA_SET_KEY_TYPEOF, description)
}

// message builds a request with netfilter's header: family, version and resource id.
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

// setName names a set in a message about sets or elements.
func setName(set *nftables.Set) []byte {
	return nlraw.AppendAttr(nlraw.AppendAttr(nil, unix.NFTA_SET_ELEM_LIST_TABLE, text(set.Table.Name)), unix.NFTA_SET_ELEM_LIST_SET, text(set.Name))
}

// chainName names a chain in a message about chains.
func chainName(c *nftables.Chain) []byte {
	return nlraw.AppendAttr(nlraw.AppendAttr(nil, unix.NFTA_CHAIN_TABLE, text(c.Table.Name)), unix.NFTA_CHAIN_NAME, text(c.Name))
}

// ruleChain names a chain in a message about rules.
func ruleChain(c *nftables.Chain) []byte { return idOf(c).attributes() }

// chainID identifies a chain by value.
type chainID struct {
	family      byte
	table, name string
}

func idOf(c *nftables.Chain) chainID { return chainID{byte(c.Table.Family), c.Table.Name, c.Name} }

func (c chainID) attributes() []byte {
	return nlraw.AppendAttr(nlraw.AppendAttr(nil, unix.NFTA_RULE_TABLE, text(c.table)), unix.NFTA_RULE_CHAIN, text(c.name))
}

func nested(kind uint16, inner []byte) []byte {
	return nlraw.AppendAttr(nil, kind|unix.NLA_F_NESTED, func(b []byte) []byte { return append(b, inner...) })
}

func number(n uint32) func([]byte) []byte {
	return func(b []byte) []byte { return binary.BigEndian.AppendUint32(b, n) }
}

func text(s string) func([]byte) []byte {
	return func(b []byte) []byte { return append(append(b, s...), 0) }
}

func (b *batch) alterPorts(kind uint16, set *nftables.Set, ports []uint16, timeout time.Duration) {
	keys := make([][]byte, len(ports))
	for i, port := range ports {
		keys[i] = binary.BigEndian.AppendUint16(nil, port)
	}
	b.alterKeys(kind, set, keys, timeout)
}

// alterKeys adds or deletes elements. A deletion takes no timeout.
func (b *batch) alterKeys(kind uint16, set *nftables.Set, keys [][]byte, timeout time.Duration) {
	for chunk := range slices.Chunk(keys, elementsPerMessage) {
		var list []byte
		for _, value := range chunk {
			key := nlraw.AppendAttr(nil, unix.NFTA_DATA_VALUE, func(b []byte) []byte { return append(b, value...) })
			element := appendTimeout(nested(unix.NFTA_SET_ELEM_KEY, key), set.HasTimeout && timeout > 0, timeout)
			list = append(list, nested(unix.NFTA_LIST_ELEM, element)...)
		}
		b.add(kind, netlink.Create, set.Table, append(setName(set), nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, list)...))
	}
}
