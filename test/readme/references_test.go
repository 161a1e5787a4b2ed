package readme

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
)

var (
	// pageReference is a page of the manual, with an optional heading before it or anchor after it.
	pageReference = regexp.MustCompile(
		`(?:"([A-Z][^"\n]*)" (?:in|of) (?:solevip's )?)?(docs/[a-z-]+\.md)(?:#([\w-]+))?`)
	// blocksCall is a call of [manual.Blocks] whose arguments are literals.
	blocksCall = regexp.MustCompile(`manual\.Blocks\([\w.]+, "([^"]+)", "([^"]+)", "(\w+)", (\d+)\)`)
)

// sources returns the files that can refer to the manual: Go files, and all that is packaged.
func sources(t *testing.T) map[string]string {
	t.Helper()
	var paths []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "bin" || name == "dist" || name != "." && name[0] == '.'):
			return fs.SkipDir // build output and tools
		case !entry.IsDir() && (strings.HasSuffix(name, ".go") || strings.HasPrefix(name, "packaging/")):
			paths = append(paths, filepath.Join(root, name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return read(t, paths)
}

// TestSourcesNameRealPages checks the pages and headings that messages, comments and tests name.
func TestSourcesNameRealPages(t *testing.T) {
	pages, found := documents(t), 0
	for name, text := range sources(t) {
		if strings.HasPrefix(name, "test/packages/") || !strings.Contains(text, "docs/") {
			continue // the tests of the packages make up pages of their own
		}
		for _, m := range pageReference.FindAllStringSubmatch(text, -1) {
			heading, page, anchor := m[1], m[2], m[3]
			found++
			switch {
			case pages[page] == "":
				t.Errorf("%s: there is no %s", name, page)
			case heading != "" && !slices.Contains(headings(pages[page]), headings("# " + heading)[0]):
				t.Errorf("%s: %s has no heading %q", name, page, heading)
			case anchor != "" && !manual.HasHeading(t, page+"#"+anchor):
				t.Errorf("%s: %s has no heading #%s", name, page, anchor)
			}
		}
	}
	if found == 0 {
		t.Error("no references to the manual were found")
	}
}

// TestLongTestsFindTheirBlocks fails at once for an edit that would break a test that types the manual.
// It sees only the calls that spell out their page and heading.
func TestLongTestsFindTheirBlocks(t *testing.T) {
	found := 0
	for name, text := range sources(t) {
		for _, m := range blocksCall.FindAllStringSubmatch(text, -1) {
			found++
			want, _ := strconv.Atoi(m[4]) // the pattern admits only digits
			t.Run(name, func(t *testing.T) { manual.Blocks(t, m[1], m[2], m[3], want) })
		}
	}
	if found == 0 {
		t.Error("no calls of manual.Blocks were found")
	}
}
