package readme

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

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
