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

// TestTheReferenceIsTheSchema compares the tables of the reference with the tags: every key once,
// with its kind, limits and default, and no other.
func TestTheReferenceIsTheSchema(t *testing.T) {
	b, err := os.ReadFile(reference)
	if err != nil {
		t.Fatal(err)
	}
	want := Keys()
	for i := range want {
		want[i].Type = shortType(want[i].Type)
	}
	got := documentedKeys(t, string(b))
	for _, keys := range [][]Key{want, got} {
		slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Path, b.Path) })
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-schema +documented):\n%s", reference, diff)
	}
}

var mappingBy = regexp.MustCompile(`mapping by ([A-Z]+) of (.+)`)

// shortType is a type as the reference writes it. A range needs no word for its kind, because only
// a duration has a unit.
func shortType(s string) string {
	s = strings.NewReplacer("true or false", "boolean", "absolute path", "path", "number ", "", "duration ", "").Replace(s)
	return mappingBy.ReplaceAllString(s, "$2 by $1")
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
	for _, file := range []string{"full.yaml", "../virtual-servers.yaml", "etcd.yaml", "etcd-env.yaml", "remote.yaml", "database.yaml", "async.yaml", "checks.yaml", "services.yaml"} {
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
