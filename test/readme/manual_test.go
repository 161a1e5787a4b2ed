package readme

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestManualIsShort counts as wc -w does. The changelog only grows, so it is left out.
func TestManualIsShort(t *testing.T) {
	const limit = 42000
	words := 0
	for name, text := range documents(t) {
		if name != "CHANGELOG.md" {
			words += len(strings.Fields(text))
		}
	}
	if words > limit {
		t.Errorf("the manual has %d words, want at most %d: cut as much as you add", words, limit)
	}
}

func TestREADMELeadsToEveryPage(t *testing.T) {
	texts := documents(t)
	for name := range texts {
		if name != "README.md" && !strings.Contains(texts["README.md"], "]("+name+")") {
			t.Errorf("README.md has no link to %s", name)
		}
	}
}

// TestChangelogHasNumberedVersions keeps the form from which a release takes its version and notes.
func TestChangelogHasNumberedVersions(t *testing.T) {
	version := regexp.MustCompile(`^## \d+\.\d+\.\d+$`)
	parts := []string{"### Added", "### Changed", "### Before you upgrade"}
	for _, heading := range regexp.MustCompile(`(?m)^##.*$`).FindAllString(documents(t)["CHANGELOG.md"], -1) {
		if !version.MatchString(heading) && !slices.Contains(parts, heading) {
			t.Errorf("CHANGELOG.md: %q is neither a version nor one of %q", heading, parts)
		}
	}
}
