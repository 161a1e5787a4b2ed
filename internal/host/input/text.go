package input

import (
	"bytes"
	"encoding/pem"
	"errors"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/solevip/solevip/internal/problem"
)

var (
	errDamagedText = problem.Remedied(errors.New("the file is damaged UTF-16 text"),
		problem.PathUnusable, "save it as UTF-8")
	errDamagedPEM = problem.Remedied(errors.New("a PEM block in the file can't be read"),
		problem.PathUnusable, "put each BEGIN and END on its own line without indentation, and save it as UTF-8")
)

// Decode removes a byte-order mark, and converts UTF-16 to UTF-8. It changes nothing else, so a
// password keeps bytes that are not UTF-8.
func Decode(b []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	// The library doesn't fail on damaged UTF-16, but writes U+FFFD.
	if converted := !bytes.HasSuffix(b, text); err != nil || converted && bytes.ContainsRune(text, utf8.RuneError) {
		return nil, errDamagedText
	}
	return text, nil
}

// blockStart matches the first line of a PEM block that is not commented out.
var blockStart = regexp.MustCompile(`(?m)^[^#\n]*-----BEGIN [A-Z0-9 ]+-----\s*$`)

// DecodePEM is [Decode] for certificates and keys. A bundle that was joined from several files may
// have their marks between its blocks. It refuses a bundle with a block that package pem would
// skip, because the missing authority would show only in a later handshake.
func DecodePEM(b []byte) ([]byte, error) {
	text, err := Decode(b)
	if err != nil {
		return nil, err
	}
	text = bytes.ReplaceAll(text, []byte("\ufeff-----BEGIN"), []byte("-----BEGIN"))
	blocks := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	withAppendedUTF16 := bytes.ReplaceAll(text, []byte{0}, nil)
	if blocks < len(blockStart.FindAll(withAppendedUTF16, -1)) {
		return nil, errDamagedPEM
	}
	return text, nil
}
