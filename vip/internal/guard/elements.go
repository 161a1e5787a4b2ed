package guard

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/nlraw"
	"github.com/solevip/solevip/vip/internal/subject"
)

// This file encodes and decodes set elements by hand. With many addresses they are the main cost of
// a beat, and the nftables library takes several times as long.

const (
	elementsPerMessage = 1000 // a netlink attribute is at most 64 KiB
	elementOverhead    = 24   // bytes of an element without its key
)

// Entry asks the guard to make one subject live.
type Entry struct {
	Subject subject.Key
	// Timeout counts from the moment when the kernel reads the transaction.
	Timeout time.Duration
	// Renew fails the whole transaction unless the subject is still live. A late renewal must not
	// reopen anything.
	Renew bool
}

// Entries returns an entry with the same timeout for each subject.
func Entries(subjects []subject.Key, timeout time.Duration, renew bool) []Entry {
	entries := make([]Entry, len(subjects))
	for i, s := range subjects {
		entries[i] = Entry{s, timeout, renew}
	}
	return entries
}

// adding returns the messages that add elements to a set.
func adding(set *nftables.Set, entries []Entry) []netlink.Message {
	return alter(unix.NFT_MSG_NEWSETELEM, set, entries)
}

// deleting returns the messages that delete elements. A missing element fails the transaction.
func deleting(set *nftables.Set, entries []Entry) []netlink.Message {
	return alter(unix.NFT_MSG_DELSETELEM, set, entries)
}

// removing returns the messages that delete elements, whether they exist or not. It adds them
// first; a packet sees both changes or neither.
func removing(set *nftables.Set, entries []Entry) []netlink.Message {
	return append(adding(set, entries), deleting(set, entries)...)
}

// rearming returns the messages that delete elements and add them again. Adding alone may leave the
// old timeout in place, and always does before Linux 6.12. The renewal of an element that has ended
// fails the transaction.
func rearming(set *nftables.Set, entries []Entry) []netlink.Message {
	var fresh []Entry
	for _, e := range entries {
		if !e.Renew {
			fresh = append(fresh, e)
		}
	}
	return slices.Concat(adding(set, fresh), deleting(set, entries), adding(set, entries))
}

func alter(kind uint16, set *nftables.Set, entries []Entry) (messages []netlink.Message) {
	for chunk := range slices.Chunk(entries, elementsPerMessage) {
		body := slices.Grow(setName(set), unix.SizeofNlAttr+len(chunk)*(elementOverhead+int(set.KeyType.Bytes)))
		body = nlraw.AppendAttr(body, unix.NFTA_SET_ELEM_LIST_ELEMENTS|unix.NLA_F_NESTED, func(b []byte) []byte {
			for _, e := range chunk {
				b = nlraw.AppendAttr(b, unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, func(b []byte) []byte { return e.write(b, set.HasTimeout) })
			}
			return b
		})
		messages = append(messages, message(nftType(kind), netlink.Create, byte(set.Table.Family), 0, body))
	}
	return messages
}

func (e Entry) write(b []byte, timed bool) []byte {
	b = nlraw.AppendAttr(b, unix.NFTA_SET_ELEM_KEY|unix.NLA_F_NESTED, func(b []byte) []byte {
		return nlraw.AppendAttr(b, unix.NFTA_DATA_VALUE, e.appendKey)
	})
	return appendTimeout(b, timed, e.Timeout)
}

func appendTimeout(b []byte, timed bool, timeout time.Duration) []byte {
	if !timed {
		return b
	}
	return nlraw.AppendAttr(b, unix.NFTA_SET_ELEM_TIMEOUT, func(b []byte) []byte {
		return binary.BigEndian.AppendUint64(b, uint64(timeout.Milliseconds()))
	})
}

// appendKey appends the subject in the form that nftables compares.
func (e Entry) appendKey(b []byte) []byte {
	s := e.Subject
	if s.Link != "" {
		b = append(append(b, s.Link...), make([]byte, unix.IFNAMSIZ-len(s.Link))...)
	}
	return append(b, s.Addr.AsSlice()...)
}

func readElement(set *nftables.Set, element []byte) (s subject.Key, left time.Duration) {
	for kind, value := range nlraw.Attrs(element) {
		switch {
		case kind == unix.NFTA_SET_ELEM_KEY && len(value) > unix.SizeofNlAttr:
			s = subjectOf(set, value[unix.SizeofNlAttr:]) // the key is a nested attribute
		case kind == unix.NFTA_SET_ELEM_EXPIRATION && len(value) == 8:
			left = time.Duration(binary.BigEndian.Uint64(value)) * time.Millisecond
		}
	}
	return s, left
}

func subjectOf(set *nftables.Set, key []byte) (s subject.Key) {
	if set.KeyType == nftables.TypeIFName || set.Concatenation {
		s.Link, key = unix.ByteSliceToString(key[:unix.IFNAMSIZ]), key[unix.IFNAMSIZ:]
	}
	s.Addr, _ = netip.AddrFromSlice(key)
	return s
}
