package lasterror

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"
	"strings"
)

// list is the groups of a file, in order. Hundreds of names don't fit into the findings, so a set
// of many groups is one bit for each of the list, compressed.
type list struct {
	names []string
	id    string // differs between lists
}

func newList(file []string) list {
	names := slices.Sorted(slices.Values(file))
	sum := sha256.Sum256([]byte(strings.Join(names, " ")))
	return list{names, hex.EncodeToString(sum[:6])}
}

func (l list) pack(entries []entry) *Packed {
	p := &Packed{}
	for _, e := range entries {
		if len(strings.Join(e.Groups, " ")) > longestNames {
			p.File, e.Bits, e.Groups = l.id, l.bits(e.Groups), nil
		}
		p.Entries = append(p.Entries, e)
	}
	return p
}

// bits leaves out the groups that the list doesn't have.
func (l list) bits(groups []string) []byte {
	set := make([]byte, (len(l.names)+7)/8)
	for _, group := range groups {
		if i, found := slices.BinarySearch(l.names, group); found {
			set[i/8] |= 1 << (i % 8)
		}
	}
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression) // the level is valid, and a buffer takes all
	_, _ = w.Write(set)
	_ = w.Close()
	return out.Bytes()
}

// groups returns nil for bits that are damaged.
func (l list) groups(bits []byte) []string {
	set := make([]byte, (len(l.names)+7)/8)
	if _, err := io.ReadFull(flate.NewReader(bytes.NewReader(bits)), set); err != nil {
		return nil
	}
	var out []string
	for i, name := range l.names {
		if set[i/8]&(1<<(i%8)) != 0 {
			out = append(out, name)
		}
	}
	return out
}
