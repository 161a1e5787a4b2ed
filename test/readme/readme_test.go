// Package readme holds the README and the documents to what the program does: their configuration
// parses, their commands exist with the flags shown, their links lead somewhere.
package readme

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/need"
)

const root = "../.."

// documents are the texts that users read.
func documents(t *testing.T) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"} {
		paths = append(paths, filepath.Join(root, name))
	}
	return read(t, paths)
}

// readmes are the README files of all folders, such as the protocol's notes beside the code.
func readmes(t *testing.T) map[string]string {
	t.Helper()
	var paths []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "bin" || name == "dist" || name != "." && name[0] == '.'):
			return fs.SkipDir // build output and tools
		case entry.Name() == "README.md":
			paths = append(paths, filepath.Join(root, name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return read(t, paths)
}

// read returns the files' texts, by their paths in the repository.
func read(t *testing.T, paths []string) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		out[strings.TrimPrefix(path, root+"/")] = string(b)
	}
	return out
}

var fence = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```")

// blocks are the code blocks of a language.
func blocks(text, language string) []string {
	var out []string
	for _, m := range fence.FindAllStringSubmatch(text, -1) {
		if m[1] == language {
			out = append(out, m[2])
		}
	}
	return out
}

func TestREADMEIsShort(t *testing.T) {
	if n := strings.Count(documents(t)["README.md"], "\n"); n >= 120 {
		t.Errorf("README.md has %d lines, want fewer than 120", n)
	}
}

func TestConfigurationWorksWhenPasted(t *testing.T) {
	for name, text := range documents(t) {
		for _, b := range blocks(text, "yaml") {
			if !strings.Contains(b, "cluster:") || !strings.Contains(b, "groups:") {
				continue // a part of a file
			}
			if _, err := config.Parse(name, []byte(b), config.Options{}); err != nil {
				t.Errorf("%s: %v\n%s", name, err, b)
			}
		}
	}
	if !slices.Contains(blocks(documents(t)["docs/configuration.md"], "yaml"), string(config.Example)) {
		t.Error("docs/configuration.md does not show config/example.yaml as it is")
	}
	for _, name := range []string{"without-bmc.yaml", "three-virtual-machines.yaml"} {
		if c, err := config.Load(root+"/packaging/examples/"+name, config.Options{}); err != nil || len(c.Warnings) > 0 {
			t.Errorf("%s: %v %v", name, err, c.Warnings)
		}
	}
}

// TestAgentsAreShownAsTheyAreTried holds the examples for clouds to the file that a test has checked.
func TestAgentsAreShownAsTheyAreTried(t *testing.T) {
	b, err := os.ReadFile(filepath.Join(root, "packaging", "examples", "fence-agents.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, shown, _ := strings.Cut(string(b), "\nfencing:")
	if !slices.Contains(blocks(documents(t)["docs/fencing.md"], "yaml"), "fencing:"+shown) {
		t.Error("docs/fencing.md does not show packaging/examples/fence-agents.yaml as it is")
	}
}

func TestMakeTargetsExist(t *testing.T) {
	need.Programs(t, "make")
	for name, text := range documents(t) {
		for _, b := range append(blocks(text, ""), blocks(text, "sh")...) {
			for _, m := range regexp.MustCompile(`(?m)^make ([a-z-]+)`).FindAllStringSubmatch(b, -1) {
				if out, err := exec.Command("make", "-n", "-C", root, m[1]).CombinedOutput(); err != nil {
					t.Errorf("%s: make %s: %v\n%s", name, m[1], err, out)
				}
			}
		}
	}
}

// TestLinksLeadSomewhere looks for the file that each link names, and for the heading in it.
func TestLinksLeadSomewhere(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#]*)#?([^)]*)\)`)
	texts, anchors := documents(t), map[string][]string{}
	maps.Copy(texts, readmes(t))
	for name, text := range texts {
		anchors[name] = headings(text)
	}
	for name, text := range texts {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			to := filepath.Join(filepath.Dir(name), m[1])
			if m[1] == "" {
				to = name
			}
			if _, err := os.Stat(filepath.Join(root, to)); err != nil {
				t.Errorf("%s: link to %s: %v", name, m[1], err)
			} else if m[2] != "" && !slices.Contains(anchors[to], m[2]) {
				t.Errorf("%s: %s has no heading #%s", name, to, m[2])
			}
		}
	}
}

// headings are the names by which links find a document's headings.
func headings(text string) []string {
	text = fence.ReplaceAllString(text, "")
	var out []string
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		name := regexp.MustCompile(`[^\pL\pN _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		out = append(out, strings.ReplaceAll(name, " ", "-"))
	}
	return out
}

// TestSafetyNamesEveryGuarantee keeps the six guarantees in the document that opens with them.
func TestSafetyNamesEveryGuarantee(t *testing.T) {
	text := documents(t)["docs/safety.md"]
	at := []int{}
	for _, g := range []string{"**G1 ", "**G2 ", "**G3 ", "**G4 ", "**G5 ", "**G6 "} {
		at = append(at, strings.Index(text, g))
	}
	if slices.Contains(at, -1) || !slices.IsSorted(at) {
		t.Errorf("docs/safety.md: the guarantees G1 to G6 are at %v", at)
	}
}
