package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Elements are read and written by hand: they are what a beat costs where there are many addresses, and the nftables library
// takes several times as long.

// elements reads a set. The kernel resizes a set in the background, and resumes a long answer by
// counting. An answer that meets a resize has some elements twice and lacks others, so it is asked
// for again. The last try may still lack some.
func (g *guard) elements(set *nftables.Set, found func(s subject, left time.Duration)) error {
	const lastPause = 64 * time.Millisecond
	all := map[subject]time.Duration{}
	for pause := time.Millisecond; ; pause *= 2 {
		count := 0
		clear(all)
		if err := g.readOnce(set, func(s subject, left time.Duration) { all[s], count = left, count+1 }); err != nil {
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

func (g *guard) readOnce(set *nftables.Set, found func(s subject, left time.Duration)) error {
	err := g.dump(message(nftType(unix.NFT_MSG_GETSETELEM), 0, byte(set.Table.Family), 0, nameOf(set)), func(body []byte) {
		for kind, list := range attributes(body[min(4, len(body)):]) {
			if kind != unix.NFTA_SET_ELEM_LIST_ELEMENTS {
				continue
			}
			for _, element := range attributes(list) {
				found(readElement(set, element))
			}
		}
	})
	if err != nil {
		g.drain()
		return fmt.Errorf("read back nftables set %s %s: %w", set.Table.Name, set.Name, err)
	}
	return nil
}

func (g *guard) dump(request netlink.Message, found func(body []byte)) (err error) {
	raw, closed := g.sock.SyscallConn()
	if closed == nil {
		closed = raw.Control(func(fd uintptr) { _, err = g.answers.dump(int(fd), uint16(request.Header.Type), request.Data, found) })
	}
	return errors.Join(closed, err)
}

func readElement(set *nftables.Set, element []byte) (s subject, left time.Duration) {
	for kind, value := range attributes(element) {
		switch {
		case kind == unix.NFTA_SET_ELEM_KEY && len(value) > unix.SizeofNlAttr:
			s = subjectOf(set, value[unix.SizeofNlAttr:]) // in an attribute of its own
		case kind == unix.NFTA_SET_ELEM_EXPIRATION && len(value) == 8:
			left = time.Duration(binary.BigEndian.Uint64(value)) * time.Millisecond
		}
	}
	return s, left
}

const (
	elementsPerMessage = 1000 // a netlink attribute is at most 64 KiB
	aroundKey          = 24   // bytes of an element beside its key
)

// adding and deleting word changes of a set.
func adding(set *nftables.Set, entries []entry) []netlink.Message {
	return alter(unix.NFT_MSG_NEWSETELEM, set, entries)
}

func deleting(set *nftables.Set, entries []entry) []netlink.Message {
	return alter(unix.NFT_MSG_DELSETELEM, set, entries)
}

// removing deletes elements, whether they are there or not. They are added first, and a packet sees
// both changes or neither.
func removing(set *nftables.Set, entries []entry) []netlink.Message {
	return append(adding(set, entries), deleting(set, entries)...)
}

// rearming deletes elements and adds them anew, as adding alone leaves an element's time as it was
// (before Linux 6.12 always). A renewal of one that has ended fails the batch.
func rearming(set *nftables.Set, entries []entry) []netlink.Message {
	var fresh []entry
	for _, e := range entries {
		if !e.renew {
			fresh = append(fresh, e)
		}
	}
	return slices.Concat(adding(set, fresh), deleting(set, entries), adding(set, entries))
}

func alter(kind uint16, set *nftables.Set, entries []entry) (messages []netlink.Message) {
	for chunk := range slices.Chunk(entries, elementsPerMessage) {
		body := attribute(slices.Grow(nameOf(set), unix.SizeofNlAttr+len(chunk)*(aroundKey+int(set.KeyType.Bytes))), unix.NFTA_SET_ELEM_LIST_ELEMENTS|unix.NLA_F_NESTED, func(b []byte) []byte {
			for _, e := range chunk {
				b = attribute(b, unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, func(b []byte) []byte { return e.write(b, set.HasTimeout) })
			}
			return b
		})
		messages = append(messages, message(nftType(kind), netlink.Create, byte(set.Table.Family), 0, body))
	}
	return messages
}

func (e entry) write(b []byte, timed bool) []byte {
	b = attribute(b, unix.NFTA_SET_ELEM_KEY|unix.NLA_F_NESTED, func(b []byte) []byte {
		return attribute(b, unix.NFTA_DATA_VALUE, e.appendKey)
	})
	if !timed {
		return b
	}
	return attribute(b, unix.NFTA_SET_ELEM_TIMEOUT, func(b []byte) []byte {
		return binary.BigEndian.AppendUint64(b, uint64(e.life.Milliseconds()))
	})
}

// nameOf says which set it is about.
func nameOf(set *nftables.Set) []byte {
	return attribute(attribute(nil, unix.NFTA_SET_ELEM_LIST_TABLE, text(set.Table.Name)), unix.NFTA_SET_ELEM_LIST_SET, text(set.Name))
}

// attribute appends a netlink attribute.
func attribute(b []byte, kind uint16, value func([]byte) []byte) []byte {
	at := len(b)
	b = value(append(b, 0, 0, 0, 0))
	binary.NativeEndian.PutUint16(b[at:], uint16(len(b)-at))
	binary.NativeEndian.PutUint16(b[at+2:], kind)
	for len(b)%unix.NLA_ALIGNTO != 0 {
		b = append(b, 0)
	}
	return b
}

// attributes are those in a netlink message, or in one of them.
func attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.SizeofNlAttr {
			length, kind := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])&^(unix.NLA_F_NESTED|unix.NLA_F_NET_BYTEORDER)
			if length < unix.SizeofNlAttr || length > len(b) || !yield(kind, b[unix.SizeofNlAttr:length]) {
				return
			}
			b = b[min(len(b), (length+unix.NLA_ALIGNTO-1)&^(unix.NLA_ALIGNTO-1)):]
		}
	}
}
