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

// TestTroubleshootingNamesItsCodes lets an operator search that page for a code from the status.
func TestTroubleshootingNamesItsCodes(t *testing.T) {
	texts, sections := documents(t), map[string]string{}
	for _, section := range strings.Split(texts["docs/troubleshooting.md"], "\n## ")[1:] {
		sections[headings("## " + section)[0]] = section
	}
	problems, _, _ := strings.Cut(texts["docs/problems.md"], "\n## States\n")
	rows := regexp.MustCompile(`(?m)^- \[(.*?)\]\(troubleshooting\.md#(.*?)\)`).FindAllStringSubmatch(problems, -1)
	if len(rows) == 0 {
		t.Fatal("docs/problems.md links no code to troubleshooting.md")
	}
	for _, row := range rows {
		if code, anchor := row[1], row[2]; !strings.Contains(sections[anchor], code) {
			t.Errorf("docs/troubleshooting.md#%s doesn't name %s", anchor, code)
		}
	}
}
