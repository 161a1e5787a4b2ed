package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// comment returns a comment line with the given number of columns.
func comment(letter string, columns int) string { return "// " + strings.Repeat(letter, columns-3) }

var (
	filler = strings.Repeat("x", limit)
	old    = `var a = "` + filler + `"`
	place  = regexp.MustCompile(`(?m)^\S+:\d+`)
)

// tree writes Go files, whose text begins on line 2, and a baseline of the given lines.
func tree(t *testing.T, files map[string]string, baseline ...string) (root string) {
	t.Helper()
	root = t.TempDir()
	texts := map[string]string{baselineFile: baselineHeader}
	for _, line := range baseline {
		texts[baselineFile] += hash(line) + "\n"
	}
	for name, text := range files {
		texts[name] = "package p\n" + text + "\n"
	}
	for name, text := range texts {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func wantReported(t *testing.T, root, want string) {
	t.Helper()
	var report strings.Builder
	err := check(root, false, &report)
	if got := strings.Join(place.FindAllString(report.String(), -1), " "); got != want || (err != nil) != (want != "") {
		t.Errorf("reported %q with error %v, want %q", got, err, want)
	}
}

func TestWhichLinesAreReported(t *testing.T) {
	for _, c := range []struct{ name, source, want string }{
		{"120 columns fit", comment("x", 120), ""},
		{"a new long line fails", comment("x", 121), "a.go:2"},
		{"a tab is not more than four columns", "\t" + comment("x", 116), ""},
		{"a tab is not less than four columns", "\t" + comment("x", 117), "a.go:2"},
		{"characters count, not bytes", comment("é", 120), ""},
		{"a carriage return does not count", comment("x", 120) + "\r", ""},

		{"an old line passes", old, ""},
		{"an old line may be indented and aligned", "\t" + strings.Replace(old, " =", "    =", 1), ""},
		{"a changed old line fails", strings.Replace(old, "var a", "var b", 1), "a.go:2"},
		{"a second copy of an old line fails", old + "\n" + old, "a.go:2 a.go:3"},

		{"a URL alone is exempt", "// https://example.com/" + filler, ""},
		{"a URL after words fails", "// See https://example.com/" + filler, "a.go:2"},
		{"a struct tag is exempt", "type T struct {\nA int `" + filler + "`\n}", ""},
		{"a comment after a tag fails", "type T struct {\nA int `a` // " + filler + "\n}", "a.go:3"},
		{"a long field with a tag fails", "type T struct {\nA" + filler + " int `a`\n}", "a.go:3"},
		{"the inside of a raw string is exempt", "var s = `\nx" + filler + "\nx" + filler + "`", ""},
		{"a raw string on one line fails", "var s = `" + filler + "`", "a.go:2"},
		{"code after a raw string fails", "var s = `\n` + " + filler, "a.go:3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			wantReported(t, tree(t, map[string]string{"a.go": c.source}, old), c.want)
		})
	}
}

func TestWhichFilesAreRead(t *testing.T) {
	files := map[string]string{}
	for name := range strings.FieldsSeq("a_test.go p/a_darwin.go p/bin/a.go bin/a.go p/testdata/a.go .git/a.go a.md") {
		files[name] = old
	}
	wantReported(t, tree(t, files), "a_test.go:2 p/a_darwin.go:2 p/bin/a.go:2")
}

func TestTheReportNamesCopiesInOtherFiles(t *testing.T) {
	var report strings.Builder
	root := tree(t, map[string]string{"a.go": old, "p/b.go": old + "\n" + comment("x", 121)}, old)
	err := check(root, false, &report)
	const copied = ": the line has 130 columns, and the limit is 120" +
		" (the tree has it 2 times, the baseline 1: wrap the new copy)\n"
	want := "a.go:2" + copied + "p/b.go:2" + copied + "p/b.go:3: the line has 121 columns, and the limit is 120\n"
	if err == nil || report.String() != want {
		t.Errorf("got error %v and\n%swant\n%s", err, &report, want)
	}
}

func TestPruningOnlyRemoves(t *testing.T) {
	gone, added, copied := comment("g", 121), comment("a", 121), comment("c", 121)
	files := map[string]string{"a.go": old + "\n" + added, "b.go": copied + "\n" + copied}
	root := tree(t, files, old, old, gone, copied)
	if err := check(root, true, t.Output()); err == nil {
		t.Error("pruning accepted a new line")
	}
	got, err := readBaseline(filepath.Join(root, baselineFile))
	if want := (counts{hash(old): 1, hash(copied): 1}); err != nil || !maps.Equal(got, want) {
		t.Errorf("the baseline is %v (%v), want %v", got, err, want)
	}
}

func TestAFileThatDoesNotParseFails(t *testing.T) {
	if err := check(tree(t, map[string]string{"a.go": "func " + filler}), false, t.Output()); err == nil {
		t.Error("the check passed")
	}
}
