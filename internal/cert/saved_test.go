package cert

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestFilesAreReadHoweverAnEditorSavedThem(t *testing.T) {
	for name, saved := range map[string]func(string) string{
		"with a byte-order mark": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"after another file":     func(s string) string { return "# the second one\n\ufeff" + s },
		"in UTF-16": func(s string) string {
			b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+s)))
			return string(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := authorityIn(t)
			f := issued(t, dir, "db1").Files()
			for _, path := range []string{f.CA, filepath.Join(dir, AuthorityKey), f.Cert, f.Key} {
				text, err := os.ReadFile(path)
				if err == nil {
					err = os.WriteFile(path, []byte(saved(string(text))), 0o600)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			issued(t, dir, "db2")
			if _, err := Load(f.CA, f.Cert, f.Key); err != nil {
				t.Error(err)
			}
			if _, err := Renew(dir, "", "db1"); err != nil {
				t.Error(err)
			}
		})
	}
}
