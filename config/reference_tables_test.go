package config

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const keyTableHeader = "| Key | Type | Default | Description |\n|---|---|---|---|\n"

// documentedKeys expands the reference's tables to full paths. These are their conventions:
//
//   - The paragraph above a table, "Keys under `a` and `b`:", names the parents of its keys.
//   - One row may name several keys.
//   - The value "as `key`" or "program" repeats that key's type and all keys below it.
//   - The value "secret" is a path for NAME_file, and a text for NAME_env.
//   - An optional mapping needs no row of its own.
func documentedKeys(t *testing.T, text string) []Key {
	t.Helper()
	var keys []Key
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		rows, ok := strings.CutPrefix(p, keyTableHeader)
		if !ok {
			continue
		}
		for _, parent := range parentsIn(paragraphs[i-1]) {
			for row := range strings.Lines(rows) {
				keys = append(keys, keysOfRow(t, row, parent, keys)...)
			}
		}
	}
	keys = slices.DeleteFunc(keys, func(k Key) bool { return k.Path == "program" || strings.HasPrefix(k.Path, "program.") })
	return withImpliedMappings(keys)
}

// parentsIn returns the prefixes of a table's keys, each with its final dot.
func parentsIn(caption string) (parents []string) {
	if !strings.HasPrefix(caption, "Keys under ") {
		return []string{""}
	}
	for _, name := range codeSpans(caption) {
		parents = append(parents, name+".")
	}
	return parents
}

func keysOfRow(t *testing.T, row, parent string, earlier []Key) (keys []Key) {
	t.Helper()
	cells := strings.Split(row, "|")
	if len(cells) != 6 || len(codeSpans(cells[1])) == 0 {
		t.Fatalf("want a key and three more cells: %s", row)
	}
	for _, name := range codeSpans(cells[1]) {
		k := Key{Path: parent + name, Type: strings.TrimSpace(cells[2]), Default: strings.TrimSpace(cells[3])}
		switch {
		case k.Type == "program":
			keys = append(keys, repeatKey(t, k, earlier, "program")...)
		case strings.HasPrefix(k.Type, "as `"):
			model := codeSpans(k.Type)[0]
			keys = append(keys, repeatKey(t, k, earlier, parent+model, model)...)
		case k.Type == "secret" && strings.HasSuffix(name, "_file"):
			keys = append(keys, Key{k.Path, "path", k.Default})
		case k.Type == "secret" && strings.HasSuffix(name, "_env"):
			keys = append(keys, Key{k.Path, "text", k.Default})
		default:
			keys = append(keys, k)
		}
	}
	return keys
}

// repeatKey gives k the type and the children of the first model that is among the earlier keys.
func repeatKey(t *testing.T, k Key, earlier []Key, models ...string) (keys []Key) {
	t.Helper()
	for _, model := range models {
		for _, e := range earlier {
			switch rest, ok := strings.CutPrefix(e.Path, model); {
			case ok && rest == "":
				keys = append(keys, Key{k.Path, e.Type, k.Default})
			case ok && (rest[0] == '.' || rest[0] == '['):
				keys = append(keys, Key{k.Path + rest, e.Type, e.Default})
			}
		}
		if len(keys) > 0 {
			return keys
		}
	}
	t.Fatalf("%s is described as %q, which no earlier row has", k.Path, k.Type)
	return nil
}

// plainParent matches a path whose parent is a key, and not a list's item or a name such as NODE.
var plainParent = regexp.MustCompile(`^(.*[a-z0-9])\.[a-z0-9_]+$`)

// withImpliedMappings adds each parent that has no row, as an optional mapping.
func withImpliedMappings(keys []Key) []Key {
	for i := 0; i < len(keys); i++ { // The added keys may lack their parents, too.
		m := plainParent.FindStringSubmatch(keys[i].Path)
		if m != nil && !slices.ContainsFunc(keys, func(k Key) bool { return k.Path == m[1] }) {
			keys = append(keys, Key{Path: m[1], Type: "mapping"})
		}
	}
	return keys
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

func codeSpans(text string) (spans []string) {
	for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
		spans = append(spans, m[1])
	}
	return spans
}
