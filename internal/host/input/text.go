package input

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Decoded is a text in UTF-8 and without a byte-order mark, whatever the mark says it was saved in. Without a mark it stays as it is.
func Decoded(b []byte) []byte {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		return b[3:]
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		order = binary.BigEndian
	case !bytes.HasPrefix(b, []byte("\xff\xfe")):
		return b
	}
	if len(b)%2 != 0 {
		return b // cut off, or no text
	}
	units := make([]uint16, 0, len(b)/2)
	for b = b[2:]; len(b) > 0; b = b[2:] {
		units = append(units, order.Uint16(b))
	}
	return []byte(string(utf16.Decode(units)))
}

// DecodedPEM is [Decoded] for certificates and keys. A bundle that was joined from several files
// has their marks between its blocks, and package pem would silently skip those blocks.
func DecodedPEM(b []byte) []byte {
	return bytes.ReplaceAll(Decoded(b), []byte("\ufeff-----BEGIN"), []byte("-----BEGIN"))
}
