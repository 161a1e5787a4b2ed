package readme

import (
	"maps"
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
	manual.HealthCheck(t)
	manual.README(t).ByHand(t, "db1", "arb")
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

// TestRunbooksNameTheirCodes lets an operator search the runbooks for a code from the status.
func TestRunbooksNameTheirCodes(t *testing.T) {
	texts, sections := documents(t), map[string]string{}
	for page, chapter := range map[string]string{
		"troubleshooting.md":    "Find your symptom",
		"database-operation.md": "In an outage",
	} {
		_, runbooks, found := strings.Cut(texts["docs/"+page], "\n## "+chapter+"\n")
		if !found {
			t.Fatalf("docs/%s has no heading %q", page, chapter)
		}
		for _, section := range strings.Split(runbooks, "\n### ")[1:] {
			sections[page+"#"+headings("## " + section)[0]] = section
		}
	}
	problems, _, _ := strings.Cut(texts["docs/problems.md"], "\n## States\n")
	linked := 0
	for _, row := range regexp.MustCompile(`(?m)^- \[(.*?)\]\((.*?)\)`).FindAllStringSubmatch(problems, -1) {
		code, link := row[1], row[2]
		if section, isRunbook := sections[link]; isRunbook {
			if linked++; !strings.Contains(section, code) {
				t.Errorf("docs/%s doesn't name %s", link, code)
			}
		}
	}
	if linked == 0 {
		t.Error("docs/problems.md links no code to a runbook")
	}
}

// oldReleases returns the changelog's published releases that a text names.
func oldReleases(changelog, text string) (named []string) {
	numbers := regexp.MustCompile(`\d+(\.\d+)+`).FindAllString(text, -1)
	for _, m := range regexp.MustCompile(`(?m)^## (\S+) \(\d`).FindAllStringSubmatch(changelog, -1) {
		if slices.Contains(numbers, m[1]) {
			named = append(named, m[1])
		}
	}
	return named
}

// TestOnlyTheChangelogNamesOldReleases keeps the manual about today's program.
func TestOnlyTheChangelogNamesOldReleases(t *testing.T) {
	for text, want := range map[string]int{
		"As in 0.5.0.":                   1,
		"From 0.4.0 to 0.5.0, it waits.": 2,
		"New in 0.6.0.":                  0,
		"10.0.5.0/24 and 0.5.0.1":        0,
	} {
		const changelog = "## 0.6.0 (unreleased)\n## 0.5.0 (2027-01-05)\n## 0.4.0 (2027-01-04)\n"
		if got := oldReleases(changelog, text); len(got) != want {
			t.Errorf("%q: found %q, want %d releases", text, got, want)
		}
	}
	texts := documents(t)
	maps.Copy(texts, readmes(t))
	changelog := texts["CHANGELOG.md"]
	delete(texts, "CHANGELOG.md")
	for name, text := range texts {
		if named := oldReleases(changelog, text); len(named) > 0 {
			t.Errorf("%s names the releases %q: move what concerns them to CHANGELOG.md", name, named)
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
