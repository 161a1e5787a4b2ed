package input

import (
	"bytes"
	"errors"
	"testing"
)

func TestDecodeChangesOnlyTheEncoding(t *testing.T) {
	for name, row := range map[string]struct{ saved, want string }{
		"nothing":                {"", ""},
		"one byte":               {"\xff", "\xff"},
		"only a mark":            {"\xff\xfe", ""},
		"UTF-8":                  {" pä\ufffd\ufeff\r\n", " pä\ufffd\ufeff\r\n"},
		"UTF-8 with a mark":      {"\ufeffpä\ufffd", "pä\ufffd"},
		"Latin-1":                {"p\xe4", "p\xe4"},
		"Latin-1 after a mark":   {"\ufeffp\xe4", "p\xe4"},
		"little-endian UTF-16":   {"\xff\xfep\x00\xe4\x00", "pä"},
		"big-endian UTF-16":      {"\xfe\xff\x00p\x00\xe4", "pä"},
		"UTF-16 with surrogates": {"\xff\xfe\x3d\xd8\x11\xdd", "\U0001f511"},
	} {
		if got, err := Decode([]byte(row.saved)); err != nil || string(got) != row.want {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, row.want)
		}
	}
}

func TestDamagedUTF16IsRefused(t *testing.T) {
	for name, saved := range map[string]string{
		"a newline appended in UTF-8": "\xff\xfep\x00\n",
		"half of a surrogate pair":    "\xff\xfe\x3d\xd8p\x00",
		"cut off inside such a pair":  "\xfe\xff\xd8\x3d",
	} {
		if got, err := Decode([]byte(saved)); !errors.Is(err, errDamagedText) {
			t.Errorf("%s: got %q and %v", name, got, err)
		}
	}
}

func TestNoPEMBlockIsSkippedSilently(t *testing.T) {
	const begin, body, end = "-----BEGIN CERTIFICATE-----\n", "MAA=\n", "-----END CERTIFICATE-----"
	const block = begin + body + end + "\n"
	wide := "\xff\xfe" + string(bytes.Join(bytes.Split([]byte(block), nil), []byte{0})) + "\x00"
	for name, row := range map[string]struct {
		saved string
		want  error
	}{
		"two marked files":         {"\ufeff" + block + "\ufeff" + block, nil},
		"UTF-16":                   {wide, nil},
		"a block commented out":    {block + "# " + begin + "# " + body + "# " + end, nil},
		"no newline between files": {begin + body + end + block, errDamagedPEM},
		"an indented block":        {block + " " + block, errDamagedPEM},
		"appended in UTF-16":       {block + wide, errDamagedPEM},
		"cut off":                  {block + begin + body, errDamagedPEM},
	} {
		if _, err := DecodePEM([]byte(row.saved)); !errors.Is(err, row.want) {
			t.Errorf("%s: got %v, want %v", name, err, row.want)
		}
	}
}
