package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/nlraw"
	"github.com/solevip/solevip/vip/internal/subject"
)

// ErrGone says that a transaction named an element, set or table that no longer exists.
var ErrGone = errors.New("the VIP's entry in the nftables guard is gone")

// conn sends transactions and queries to nftables. It remembers nothing about the tables' content.
type conn struct {
	table   string // the name of both tables
	library *nftables.Conn
	sock    *netlink.Conn // the library's socket, which owns the tables
	session nlraw.Session
}

// sendBuffer is in bytes. A transaction is one packet, with up to 170 bytes for each address.
const sendBuffer = 16 << 20

func dial(table string) (*conn, error) {
	c := &conn{table: table}
	keep := func(sock *netlink.Conn) error {
		c.sock = sock
		return sock.SetWriteBuffer(sendBuffer)
	}
	var err error
	if c.library, err = nftables.New(nftables.AsLasting(), nftables.WithSockOptions(keep)); err != nil {
		return nil, fmt.Errorf("nftables socket: %w", err)
	}
	return c, nil
}

func (c *conn) close() error { return c.library.CloseLasting() }

// commit applies a batch as one transaction. A packet sees all of it, or nothing.
func (c *conn) commit(b *batch) error {
	if b.err != nil {
		return b.err
	}
	err := c.send(b.messages)
	if err == nil {
		return nil
	}
	c.drain()
	if errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return err
}

// send asks for an acknowledgement of the last message only, because a few hundred replies overflow
// the socket. The kernel reports any failure before that acknowledgement.
func (c *conn) send(messages []netlink.Message) error {
	if len(messages) == 0 {
		return nil
	}
	begin := message(unix.NFNL_MSG_BATCH_BEGIN, 0, unix.NFPROTO_UNSPEC, unix.NFNL_SUBSYS_NFTABLES, nil)
	end := message(unix.NFNL_MSG_BATCH_END, 0, unix.NFPROTO_UNSPEC, unix.NFNL_SUBSYS_NFTABLES, nil)
	all := slices.Concat([]netlink.Message{begin}, messages, []netlink.Message{end})
	all[len(messages)].Header.Flags |= netlink.Acknowledge
	if _, err := c.sock.SendMessages(all); err != nil {
		return err
	}
	_, err := c.sock.Receive()
	return err
}

// drain discards the replies that a failure left on the socket, so that the next request does not
// take them for its own. The kernel replies during the send call, so all are there by now. drain
// uses no read deadline, because on a busy node a short one passes before the first read.
func (c *conn) drain() {
	raw, err := c.sock.SyscallConn()
	if err != nil {
		return // the socket is closed
	}
	raw.Control(func(fd uintptr) {
		var first [1]byte // the rest of a datagram is discarded
		for {
			_, _, err := unix.Recvfrom(int(fd), first[:], unix.MSG_DONTWAIT)
			if err != nil && err != unix.ENOBUFS { // replies may follow the report of an overflow
				return
			}
		}
	})
}

// elements reads a set. The kernel resizes a set in the background, and resumes a long dump by
// counting. A dump that meets a resize has some elements twice and lacks others, so it is repeated.
// The last attempt may still lack some.
func (c *conn) elements(set *nftables.Set, found func(s subject.Key, left time.Duration)) error {
	const lastPause = 64 * time.Millisecond
	all := map[subject.Key]time.Duration{}
	for pause := time.Millisecond; ; pause *= 2 {
		count := 0
		clear(all)
		if err := c.readOnce(set, func(s subject.Key, left time.Duration) { all[s], count = left, count+1 }); err != nil {
			return err
		}
		if count == len(all) || pause > lastPause {
			break
		}
		time.Sleep(pause)
	}
	for s, left := range all {
		found(s, left)
	}
	return nil
}

func (c *conn) readOnce(set *nftables.Set, found func(s subject.Key, left time.Duration)) error {
	err := c.dump(message(nftType(unix.NFT_MSG_GETSETELEM), 0, byte(set.Table.Family), 0, setName(set)), func(body []byte) {
		for kind, list := range nlraw.Attrs(body[min(4, len(body)):]) {
			if kind != unix.NFTA_SET_ELEM_LIST_ELEMENTS {
				continue
			}
			for _, element := range nlraw.Attrs(list) {
				found(readElement(set, element))
			}
		}
	})
	if err != nil {
		c.drain()
		return fmt.Errorf("read back nftables set %s %s: %w", set.Table.Name, set.Name, err)
	}
	return nil
}

func (c *conn) dump(request netlink.Message, found func(body []byte)) (err error) {
	raw, closed := c.sock.SyscallConn()
	if closed == nil {
		closed = raw.Control(func(fd uintptr) { _, err = c.session.Dump(int(fd), uint16(request.Header.Type), request.Data, found) })
	}
	return errors.Join(closed, err)
}

// findSet reports whether a set exists, and whether it has user data.
func (c *conn) findSet(set *nftables.Set) (exists, hasUserData bool, err error) {
	replies, err := c.sock.Execute(message(nftType(unix.NFT_MSG_GETSET), 0, byte(set.Table.Family), 0, setName(set)))
	if errors.Is(err, unix.ENOENT) {
		return false, false, nil
	}
	if err != nil {
		c.drain()
		return false, false, fmt.Errorf("nftables set %s %s: %w", c.table, set.Name, err)
	}
	for _, r := range replies {
		for kind, value := range nlraw.Attrs(r.Data[min(4, len(r.Data)):]) {
			hasUserData = hasUserData || kind == unix.NFTA_SET_USERDATA && len(value) > 0
		}
	}
	return true, hasUserData, nil
}

// These are flags of a table (linux/netfilter/nf_tables.h). An owned table that is not persistent
// would disappear with the daemon, so the guard sets both flags or neither.
const (
	tableOwner   = 0x2 // only the owner's socket can change the table (Linux 5.12)
	tablePersist = 0x4 // the table outlives that socket (Linux 6.9)
)

const tableHandle = 4 // NFTA_TABLE_HANDLE

// table is one of the guard's tables, as the kernel reports it.
type table struct {
	flags  uint32
	handle uint64 // a new table with the same name gets a new handle
}

// tables lists the guard's tables by family. It decodes them by hand, because the nftables library
// reads flags in the wrong byte order.
func (c *conn) tables() (map[byte]table, error) {
	replies, err := c.sock.Execute(message(nftType(unix.NFT_MSG_GETTABLE), netlink.Dump, unix.NFPROTO_UNSPEC, 0, nil))
	if err != nil {
		c.drain()
		return nil, fmt.Errorf("list of nftables tables: %w", err)
	}
	found := map[byte]table{}
	for _, r := range replies {
		family := r.Data[0]
		if family != byte(nftables.TableFamilyINet) && family != byte(nftables.TableFamilyARP) {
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
		if name == c.table {
			found[family] = t
		}
	}
	return found, nil
}

// anyFlag reports whether one of the guard's tables has a flag.
func (c *conn) anyFlag(flag uint32) (bool, error) {
	tables, err := c.tables()
	for _, t := range tables {
		if t.flags&flag != 0 {
			return true, err
		}
	}
	return false, err
}

func (c *conn) onlyCluster() (bool, error) {
	tables, err := c.library.ListTablesOfFamily(nftables.TableFamilyINet)
	if err != nil {
		c.drain()
		return false, fmt.Errorf("list of nftables tables: %w", err)
	}
	return !slices.ContainsFunc(tables, func(t *nftables.Table) bool {
		return t.Name != c.table && strings.HasPrefix(t.Name, tablePrefix)
	}), nil
}

// inetChains lists the names of the chains in the guard's inet table.
func (c *conn) inetChains() (names []string, err error) {
	chains, err := c.library.ListChainsOfTableFamily(nftables.TableFamilyINet)
	if err != nil {
		c.drain()
		return nil, fmt.Errorf("list of nftables chains: %w", err)
	}
	for _, chain := range chains {
		if chain.Table.Name == c.table {
			names = append(names, chain.Name)
		}
	}
	return names, nil
}

// generation returns the counter of all nftables transactions in this network namespace.
func (c *conn) generation() (uint32, error) {
	replies, err := c.sock.Execute(message(nftType(unix.NFT_MSG_GETGEN), 0, unix.NFPROTO_UNSPEC, 0, nil))
	if err != nil {
		c.drain()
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

// ruleHandles lists the handles of a chain's rules. The kernel never reuses a handle within a
// table. The reply is decoded by hand, because the nftables library can't read the NAT rules.
func (c *conn) ruleHandles(chain chainID) (handles []uint64, err error) {
	replies, err := c.sock.Execute(message(nftType(unix.NFT_MSG_GETRULE), netlink.Dump, chain.family, 0, chain.attributes()))
	if err != nil {
		c.drain()
		return nil, fmt.Errorf("rules of nftables chain %s %s: %w", chain.table, chain.name, err)
	}
	for _, r := range replies {
		for kind, value := range nlraw.Attrs(r.Data[min(4, len(r.Data)):]) {
			if kind == unix.NFTA_RULE_HANDLE && len(value) == 8 {
				handles = append(handles, binary.BigEndian.Uint64(value))
			}
		}
	}
	return handles, nil
}
