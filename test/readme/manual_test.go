package readme

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
)

// TestREADMELeadsToEveryPage also requires every page of the manual in its table of contents.
func TestREADMELeadsToEveryPage(t *testing.T) {
	texts := documents(t)
	for name := range texts {
		from, link := "README.md", name
		if page, inManual := strings.CutPrefix(name, "docs/"); inManual && page != "README.md" {
			from, link = "docs/README.md", page
		}
		if name != from && !strings.Contains(texts[from], "]("+link+")") {
			t.Errorf("%s has no link to %s", from, name)
		}
	}
}

// TestFirstStepsCanBeRead fails at once for an edit that would break the long tests that type them.
func TestFirstStepsCanBeRead(t *testing.T) {
	for _, steps := range []manual.Steps{manual.README(t), manual.FencedPair(t), manual.ThreeMembers(t)} {
		if init := steps.UnderLease().Init; !strings.HasSuffix(init, "--protection lease") || strings.Contains(init, "--webhook") {
			t.Errorf("IPMI is not the only fence device in:\n%s", steps.Init)
		}
	}
}

// TestNothingBeginsWithADownload keeps the repository enough by itself: no release is published.
func TestNothingBeginsWithADownload(t *testing.T) {
	for name, text := range documents(t) {
		if strings.Contains(text, "solevip/solevip/releases") {
			t.Errorf("%s links to a published release", name)
		}
	}
}

// TestChangelogHasNumberedVersions keeps the form from which a release takes its version and notes.
func TestChangelogHasNumberedVersions(t *testing.T) {
	version := regexp.MustCompile(`^## \d+\.\d+\.\d+ \((\d{4}-\d\d-\d\d|unreleased)\)$`)
	parts := []string{"### Added", "### Changed", "### Before you upgrade"}
	for _, heading := range regexp.MustCompile(`(?m)^##.*$`).FindAllString(documents(t)["CHANGELOG.md"], -1) {
		if !version.MatchString(heading) && !slices.Contains(parts, heading) {
			t.Errorf("CHANGELOG.md: %q is neither a version with its date nor one of %q", heading, parts)
		}
	}
}

// TestTroubleshootingNamesItsCodes lets an operator search that page for a code from the status.
func TestTroubleshootingNamesItsCodes(t *testing.T) {
	texts, sections := documents(t), map[string]string{}
	for _, section := range strings.Split(texts["docs/troubleshooting.md"], "\n### ")[1:] {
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

var (
	sentenceEnd   = regexp.MustCompile(`[.?!]\**\s|\n\s*(\n|[-|] )`)
	otherRelease  = regexp.MustCompile(`(?i)\b(earlier|older|previous)\s+(release|version)s?\b`)
	releaseNumber = regexp.MustCompile(`(?i)(^|[^\d.])\d+\.\d+\.\d+($|[^\d.])|\b(release|version)s?\s+\d`)
)

// unnumberedReleases returns the sentences that speak of an earlier release, and don't say which.
func unnumberedReleases(text string) []string {
	return slices.DeleteFunc(sentenceEnd.Split(fence.ReplaceAllString(text, ""), -1), func(sentence string) bool {
		return !otherRelease.MatchString(sentence) || releaseNumber.MatchString(sentence)
	})
}

// TestEarlierReleasesHaveNumbers lets readers tell whether a statement concerns their cluster.
func TestEarlierReleasesHaveNumbers(t *testing.T) {
	for text, want := range map[string]int{
		"An earlier\nrelease kept it.\n":                1,
		"Older versions wait 2.5 s. 0.4.0 does not.\n":  1,
		"10.0.0.5 runs the previous release.\n":         1,
		"| an older release |\n| 0.3.0 |\n":             1,
		"Go back to the previous release, 0.3.0.\n":     0,
		"Version 4 and earlier versions can't do it.\n": 0,
	} {
		if got := unnumberedReleases(text); len(got) != want {
			t.Errorf("%q: found %q, want %d sentences", text, got, want)
		}
	}
	texts := documents(t)
	delete(texts, "CHANGELOG.md")    // its headings give the numbers
	delete(texts, "CONTRIBUTING.md") // its rules apply to every release
	for name, text := range texts {
		for _, sentence := range unnumberedReleases(text) {
			t.Errorf("%s: name the release by its number: %q", name, sentence)
		}
	}
}

// TestDumpCommandsCanBeRead fails at once for an edit that would break the long test that types them.
func TestDumpCommandsCanBeRead(t *testing.T) {
	for _, tool := range []string{"mysqldump", "mariadb-dump", "mydumper", "pg_dump"} {
		if commands := manual.DumpCommands(t, tool); !strings.Contains(commands[0], tool+" ") {
			t.Errorf("the commands for %s are %q", tool, commands)
		}
	}
}
