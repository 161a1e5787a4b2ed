// Package golden holds what happens against what is checked in as text: a change in behaviour is a diff in
// a file that people read.
//
// It owns the comparison and the flag -rewrite, which writes what happens now in place of what was
// expected. What a text means is its test's own affair.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "write what happens now into the files of testdata, instead of comparing")

// Rewriting says that files are written, not compared.
func Rewriting() bool { return *rewrite }

// Compare holds got against a file.
func Compare(t *testing.T, file, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got, "\n")); diff != "" {
		t.Errorf("%s (-file +now; run the test with -rewrite to accept what happens now):\n%s", file, diff)
	}
}

// Scenarios plays the files of a pattern, a subtest each. A scenario is a text with what is done and, in
// it, what comes of that: play gets the text and writes it anew.
func Scenarios(t *testing.T, pattern string, play func(t *testing.T, text string) string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios at %s (%v)", pattern, err)
	}
	for _, file := range files {
		name := filepath.Base(file)
		t.Run(strings.TrimSuffix(name, filepath.Ext(name)), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			Compare(t, file, play(t, string(text)))
		})
	}
}
