package keepalived

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const document = "../../docs/keepalived.md"

var quoted = regexp.MustCompile("`([^`]+)`")

// TestDocument holds docs/keepalived.md to the importer: every keyword of an instance, and every block, has a row.
func TestDocument(t *testing.T) {
	text, err := os.ReadFile(document)
	if err != nil {
		t.Fatal(err)
	}
	said := map[string]bool{}
	prose := regexp.MustCompile("(?ms)^```.*?^```").ReplaceAllString(string(text), "")
	for _, q := range quoted.FindAllStringSubmatch(prose, -1) {
		for _, word := range strings.FieldsFunc(q[1], func(r rune) bool { return r == ' ' || r == ',' }) {
			said[word] = true
		}
	}
	words := func(known func(yield func(string) bool)) {
		for k := range known {
			if !said[k] {
				t.Errorf("%s has no row for %s", document, k)
			}
		}
	}
	words(func(yield func(string) bool) {
		for k := range instanceRules {
			yield(k)
		}
		for k := range trackers {
			yield(k)
		}
		for k := range topDropped {
			yield(k)
		}
		for k := range checkers {
			yield(k)
		}
	})
}

// TestEveryRowIsShown finds a test for every row of the document in testdata/shown-by.txt, and each of
// them in the code.
func TestEveryRowIsShown(t *testing.T) {
	text, err := os.ReadFile(document)
	if err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile(filepath.Join("testdata", "shown-by.txt"))
	if err != nil {
		t.Fatal(err)
	}
	proofs := map[string]string{}
	for line := range strings.Lines(string(tests)) {
		row, proof, _ := strings.Cut(strings.TrimSpace(line), " | ")
		proofs[row] = proof
	}
	rows, _, _ := strings.Cut(string(text), "\n## What is not here\n")
	for line := range strings.Lines(rows) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if !strings.HasPrefix(line, "| ") || len(cells) != 2 || cells[1] == "solevip" || cells[1] == "solevip import" {
			continue
		}
		row := cells[0]
		if row == "–" { // nothing in keepalived
			row = cells[1]
		}
		proof := proofs[row]
		delete(proofs, row)
		if !quoted.MatchString(proof) {
			t.Errorf("no test is named for the row %q", row)
		}
		folder := ""
		for _, q := range quoted.FindAllStringSubmatch(proof, -1) {
			name := q[1]
			if at, rest, begins := strings.Cut(name, ": "); begins {
				folder, name = at, rest
			}
			if !shown(t, filepath.Join("../..", folder), name) {
				t.Errorf("%s: %s has no %s", row, folder, name)
			}
		}
	}
	for row := range proofs {
		t.Errorf("%s has no row %q", document, row)
	}
}

// shown reports whether a package has a test of that name, or a scenario in a file of that name.
func shown(t *testing.T, folder, proof string) bool {
	t.Helper()
	if !strings.HasPrefix(proof, "Test") {
		_, err := os.Stat(filepath.Join(folder, "testdata", proof))
		return err == nil
	}
	files, _ := filepath.Glob(filepath.Join(folder, "*_test.go"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "\nfunc "+proof+"(t *testing.T)") {
			return true
		}
	}
	return false
}
