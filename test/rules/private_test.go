package rules

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestOnlyTheControlSocketRevealsRows finds every call that makes a private text a string. The
// secrets of the file have a method of the same name, but no part below these folders knows the file.
func TestOnlyTheControlSocketRevealsRows(t *testing.T) {
	root := os.DirFS("../..")
	var callers []string
	for _, dir := range []string{"daemon", "database", "internal"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			if strings.Contains(string(text), ".Reveal(") {
				callers = append(callers, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"daemon/internal/operator/databases.go"}; !slices.Equal(callers, want) {
		t.Errorf("private text is revealed in %v, want only %v", callers, want)
	}
}
