package config

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/test/kit/golden"
)

// said is everything that reading a file says, a line each: "!" before an error, "?" before a
// warning.
func said(c Config, err error) []string {
	var lines []string
	var wrong Errors
	if errors.As(err, &wrong) {
		for _, p := range wrong {
			lines = append(lines, "! "+p.String())
		}
	} else if err != nil {
		lines = append(lines, "! "+err.Error())
	}
	for _, p := range c.Warnings {
		lines = append(lines, "? "+p.String())
	}
	return lines
}

// TestFiles compares whole files with their problems and, if they are valid, with their Config.
// Only defaults.txt has every value. The others list what differs from it, so a new key changes
// defaults.txt and the files that set the key.
func TestFiles(t *testing.T) {
	const defaultsFile = "testdata/files/defaults.yaml"
	defaults, err := Load(defaultsFile, Options{})
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob("testdata/files/*.yaml")
	if len(files) < 10 {
		t.Fatalf("%d files in testdata/files", len(files))
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".yaml"), func(t *testing.T) {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			c, err := Parse(filepath.Base(file), b, Options{})
			got := strings.Join(said(c, err), "\n") + "\n"
			switch c.Warnings = nil; {
			case filepath.ToSlash(file) == defaultsFile:
				values, err := json.MarshalIndent(c, "", "  ")
				if err != nil {
					t.Fatal(err)
				}
				got += string(values) + "\n"
			case err == nil:
				got += differences(t, defaults, c)
			}
			golden.Compare(t, strings.TrimSuffix(file, ".yaml")+".txt", got)
		})
	}
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

// differences lists each optional section and list item of c, and each value that differs from the
// first value of the same field in defaults. A field that defaults lacks is listed unless it is
// zero. So c can be rebuilt from the result and defaults.
func differences(t *testing.T, defaults, c Config) string {
	first := map[string]any{}
	visit("", reflect.ValueOf(defaults), func(string) {}, func(path string, v reflect.Value) {
		if field := listIndex.ReplaceAllString(path, ""); first[field] == nil {
			first[field] = v.Interface()
		}
	})
	var out strings.Builder
	section := func(path string) { fmt.Fprintln(&out, path) }
	visit("", reflect.ValueOf(c), section, func(path string, v reflect.Value) {
		value := v.Interface()
		usual, pinned := first[listIndex.ReplaceAllString(path, "")]
		if reflect.DeepEqual(usual, value) || !pinned && v.IsZero() {
			return
		}
		if d, ok := value.(time.Duration); ok {
			value = d.String()
		}
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "%s = %s\n", path, text)
	})
	return out.String()
}

// visit calls section for each struct behind a pointer or in a list, and value for each plain
// value. It skips the fields that JSON skips.
func visit(path string, v reflect.Value, section func(string), value func(string, reflect.Value)) {
	switch {
	case !holdsSections(v.Type()):
		value(path, v)
	case v.Kind() == reflect.Struct:
		for f, inner := range v.Fields() {
			if f.Tag.Get("json") != "-" {
				visit(strings.TrimPrefix(path+"."+f.Name, "."), inner, section, value)
			}
		}
	case v.IsNil():
	case v.Kind() == reflect.Pointer:
		section(path)
		visit(path, v.Elem(), section, value)
	case v.Len() == 0:
		section(path + " = []")
	default:
		for i := range v.Len() {
			item := fmt.Sprintf("%s[%d]", path, i)
			section(item)
			visit(item, v.Index(i), section, value)
		}
	}
}

func holdsSections(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// edit is one change to the example, and what is said about the file then.
type edit struct {
	title     string
	old, with string
	said      []string
}

// TestEdits makes one mistake at a time in the example. The files hold, for each, its name after
// "#", the lines to replace after "<", those to put there after ">", and what is said after "!"
// and "?". Without ">" the lines are removed.
func TestEdits(t *testing.T) {
	files, _ := filepath.Glob("testdata/edits/*.txt")
	cases := 0
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		for _, e := range edits(t, file, string(b)) {
			cases++
			t.Run(strings.ReplaceAll(e.title, " ", "_"), func(t *testing.T) {
				if n := strings.Count(exampleWithHooks, e.old); n != 1 {
					t.Fatalf("the example has the lines to replace %d times, not once:\n%s", n, e.old)
				}
				text := strings.Replace(exampleWithHooks, e.old, e.with, 1)
				c, err := Parse("c.yaml", []byte(text), Options{})
				got := said(c, err)
				e.write(&out, got)
				if len(got) == 0 {
					t.Error("nothing is said about it")
				}
				if diff := cmp.Diff(e.said, got); diff != "" && !golden.Rewriting() {
					t.Errorf("said (-want +got):\n%s", diff)
				}
			})
		}
		if golden.Rewriting() {
			golden.Compare(t, file, out.String())
		}
	}
	if cases < 50 {
		t.Errorf("%d cases, fewer than 50", cases)
	}
}

func edits(t *testing.T, file, text string) []edit {
	t.Helper()
	var es []edit
	for i, line := range strings.Split(text, "\n") {
		mark, rest, _ := strings.Cut(line, " ")
		switch {
		case line == "":
		case mark == "#":
			es = append(es, edit{title: rest})
		case len(es) == 0:
			t.Fatalf("%s:%d: no title yet", file, i+1)
		case mark == "<":
			es[len(es)-1].old += rest + "\n"
		case mark == ">":
			es[len(es)-1].with += rest + "\n"
		case mark == "!" || mark == "?":
			es[len(es)-1].said = append(es[len(es)-1].said, line)
		default:
			t.Fatalf("%s:%d: what is %q?", file, i+1, mark)
		}
	}
	return es
}

func (e edit) write(b *strings.Builder, said []string) {
	lines := func(mark, text string) {
		for line := range strings.Lines(text) {
			fmt.Fprintf(b, "%s %s", mark, line)
		}
	}
	fmt.Fprintf(b, "# %s\n", e.title)
	lines("<", e.old)
	lines(">", e.with)
	fmt.Fprintf(b, "%s\n\n", strings.Join(said, "\n"))
}
