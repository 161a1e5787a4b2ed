package rules

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
)

var (
	declaredCode   = regexp.MustCompile(`(?m)^(?:const |\t)(\w+) +Code = "(.*?)"`)
	documentedCode = regexp.MustCompile("^- \\[`([^`]+)`\\]\\(([^)]+)\\): \\S")
	codeForm       = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
)

// declaredCodes returns the constants' names, by code.
func declaredCodes(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob("../../internal/problem/codes_*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files with codes: %v", err)
	}
	names := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range declaredCode.FindAllStringSubmatch(string(text), -1) {
			if other, twice := names[m[2]]; twice || !codeForm.MatchString(m[2]) {
				t.Errorf("%s: code %q is malformed, or is also %s", m[1], m[2], other)
			}
			names[m[2]] = m[1]
		}
	}
	return names
}

// TestEveryCodeHasItsRowInTheDocs finds each code once in the index, with a meaning, and as a link to
// a heading that exists.
func TestEveryCodeHasItsRowInTheDocs(t *testing.T) {
	rows := map[string]int{}
	for line := range strings.Lines(manual.Text(t, "docs/problems.md")) {
		if !strings.HasPrefix(line, "- ") {
			continue
		}
		m := documentedCode.FindStringSubmatch(line)
		if m == nil {
			t.Errorf("docs/problems.md: this row is not a linked code with its meaning: %s", line)
			continue
		}
		rows[m[1]]++
		if !manual.HasHeading(t, "docs/"+m[2]) {
			t.Errorf("%s links to %s, which is no heading", m[1], m[2])
		}
	}
	declared := declaredCodes(t)
	for _, code := range slices.Sorted(maps.Keys(declared)) {
		if rows[code] != 1 {
			t.Errorf("%s has %d rows in docs/problems.md", code, rows[code])
		}
	}
	for code := range rows {
		if declared[code] == "" {
			t.Errorf("docs/problems.md has a row for %s, which is no code", code)
		}
	}
}
