package config

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/config/internal/report"
)

const reference = "../docs/configuration.md"

// TestTheReferenceIsTheSchema compares the tables of the reference with the tags: every key, its
// kind and limits, and its default, in the same order, and no other.
func TestTheReferenceIsTheSchema(t *testing.T) {
	b, err := os.ReadFile(reference)
	if err != nil {
		t.Fatal(err)
	}
	var documented []Key
	for line := range strings.Lines(string(b)) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(line, " | ")
		if len(cells) < 4 {
			t.Fatalf("a row with %d cells: %s", len(cells), line)
		}
		k := Key{Path: strings.Trim(cells[0], "| `"), Type: cells[1], Default: cells[2]}
		if k.Default == "–" {
			k.Default = ""
		}
		if like, ok := strings.CutPrefix(k.Type, "as "); ok { // a mapping that was described before
			documented = append(documented, alike(documented, strings.Trim(like, "`*"), strings.Trim(k.Path, "*"))...)
			continue
		}
		documented = append(documented, k)
	}
	if diff := cmp.Diff(Keys(), documented); diff != "" {
		t.Errorf("%s (-schema +documented):\n%s", reference, diff)
	}
}

// alike are the keys below one path, as those of another.
func alike(keys []Key, below, path string) (out []Key) {
	for _, k := range keys {
		if rest, ok := strings.CutPrefix(k.Path, below); ok {
			k.Path = path + rest
			out = append(out, k)
		}
	}
	return out
}

func TestTheReferenceLeadsToTheExample(t *testing.T) {
	b, err := os.ReadFile(reference)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(b), "](../config/example.yaml)") {
		t.Errorf("%s doesn't lead to example.yaml", reference)
	}
}

// TestEveryKeyIsUsed finds every key of the schema in a file of the tests that is right.
func TestEveryKeyIsUsed(t *testing.T) {
	used := map[string]bool{}
	for _, file := range []string{"full.yaml", "../virtual-servers.yaml", "etcd.yaml", "etcd-env.yaml", "remote.yaml", "database.yaml", "checks.yaml", "services.yaml"} {
		b, err := os.ReadFile("testdata/files/" + file)
		if err != nil {
			t.Fatal(err)
		}
		rep := new(report.Report)
		c, _ := decode(rep, file, b)
		names := append(c.nodeNames(), c.groupNames()...)
		for _, v := range c.virtualServers() {
			names = append(names, v.Name)
		}
		for _, k := range Keys() {
			used[k.Path] = used[k.Path] || hasKey(rep, k.Path, names)
		}
	}
	for _, k := range Keys() {
		if !used[k.Path] {
			t.Errorf("no file uses %s: set it in testdata/files/full.yaml", k.Path)
		}
	}
}

var keyPlaceholder = regexp.MustCompile(`[A-Z]+|\[\]`)

// hasKey reports whether a file has a key of the reference, with any names and indexes in place of
// the placeholders.
func hasKey(rep *report.Report, key string, names []string) bool {
	var has func(path, rest string) bool
	has = func(path, rest string) bool {
		m := keyPlaceholder.FindStringIndex(rest)
		if m == nil {
			return rep.Has(path + rest)
		}
		path += rest[:m[0]]
		choices := names
		if rest[m[0]] == '[' {
			choices = nil
			for i := 0; rep.Has(fmt.Sprintf("%s[%d]", path, i)); i++ {
				choices = append(choices, fmt.Sprintf("[%d]", i))
			}
		}
		return slices.ContainsFunc(choices, func(c string) bool { return has(path+c, rest[m[1]:]) })
	}
	return has("", key)
}
