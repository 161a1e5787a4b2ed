// Package planted puts mistakes into the source that ships, to see that a test catches them. They go
// in by go's -overlay, each behind a switch of its own, so that one build has them all and the source
// stays as it is.
package planted

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Edit is one place of a mistake, in a file that is named from the top of the tree. What is there
// Before, once, becomes what is there After, in which the word planted stands for whether this
// mistake is in force.
type Edit struct{ Mistake, File, Before, After string }

const module = "github.com/solevip/solevip"

var word = regexp.MustCompile(`\bplanted\b`)

// switches is the package that knows which mistake is in force: none, or the one that the
// environment names, or that a test has chosen.
const switches = `package mistake

import "os"

// Name is the mistake in force.
var Name = os.Getenv("SOLEVIP_MISTAKE")
`

// plant replaces plant.go.
const plant = `package planted

import "` + module + `/internal/mistake"

func Plant(name string) bool {
	mistake.Name = name
	return true
}
`

// Sources are the texts of an overlay with these edits, by their paths below root. A place that isn't
// found in the source is an error: the table of mistakes must be brought up to date.
func Sources(t *testing.T, root string, edits []Edit) map[string]string {
	t.Helper()
	texts := map[string]string{
		filepath.Join(root, "internal/mistake/mistake.go"): switches,
		filepath.Join(root, "test/kit/planted/plant.go"):   plant,
	}
	for _, e := range edits {
		path := filepath.Join(root, e.File)
		text, begun := texts[path]
		if !begun {
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			text = string(b)
		}
		if n := strings.Count(text, e.Before); n != 1 {
			t.Errorf("mistake %q: %s has its place %d times, not once; bring the table up to date with the source:\n%s", e.Mistake, e.File, n, e.Before)
		}
		after := word.ReplaceAllLiteralString(e.After, fmt.Sprintf("planted(%q)", e.Mistake))
		texts[path] = strings.Replace(text, e.Before, after, 1)
		dir := filepath.Dir(path)
		texts[filepath.Join(dir, "planted.go")] = fmt.Sprintf("package %s\n\nimport \"%s/internal/mistake\"\n\nfunc planted(name string) bool { return mistake.Name == name }\n", filepath.Base(dir), module)
	}
	if t.Failed() {
		t.FailNow()
	}
	return texts
}
