package packages

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// newRepository has the packaging scripts, and a changelog whose newest section is 0.3.0.
func newRepository(t *testing.T) string {
	need.Programs(t, "git")
	dir := t.TempDir()
	shell(t, dir, `mkdir packaging; cp "$TOP"/packaging/*.sh packaging; echo "$1" >CHANGELOG.md
		git init -q; git add .; GIT_COMMITTER_DATE=2030-01-01T23:00:00-0200 git commit -qm first`,
		"# Changelog\n\n## 0.3.0\n\n### Added\n\n- [A](docs/a.md#b), [C](https://example.org/c).\n\n## 0.2.0\n\n- Older.")
	return dir
}

func TestVersionsRise(t *testing.T) {
	tier.Long(t)
	need.Programs(t, "dpkg", "rpm")
	dir := newRepository(t)
	const commit = "git commit --allow-empty -qam next"
	before := "0~20261225210327.f0a0e30f" // the form of the builds before the first tag
	for day, step := range []struct{ commands, want string }{
		{"git config core.abbrev 5", "0.3.0~dev.20300102010000.HASH"},
		{commit, "0.3.0~dev.20300102120000.HASH"},
		{"touch untracked", "0.3.0~dev.20300102120000.HASH.dirty"},
		{"rm untracked; git tag v0.3.0-rc1", "0.3.0~rc1"},
		{commit, "0.3.0~rc1+20300105120000.HASH"},
		{"git tag v0.3.0-rc2; git tag unrelated", "0.3.0~rc2"},
		{"git tag -am final v0.3.0", "0.3.0"},
		{"echo >>CHANGELOG.md", "0.3.0+20300105120000.HASH.dirty"},
		{commit, "0.3.0+20300109120000.HASH"},
		{"sed -i '2a## 0.3.1' CHANGELOG.md; " + commit, "0.3.1~dev.20300110120000.HASH"},
		{"git tag v0.3.1", "0.3.1"},
	} {
		got := shell(t, dir, fmt.Sprintf("export TZ=EAST-14 GIT_COMMITTER_DATE=2030-01-%02dT12:00:00Z; %s; packaging/version.sh", day+1, step.commands))
		if want := strings.Replace(step.want, "HASH", shell(t, dir, "git rev-parse HEAD")[:12], 1); got != want {
			t.Errorf("after %s: got %s, want %s", step.commands, got, want)
		}
		if _, err := tryShell(dir, `dpkg --compare-versions "$1" lt "$2"`, before, got); err != nil {
			t.Errorf("for dpkg %s is no upgrade from %s", got, before)
		}
		if order := shell(t, dir, `rpm --eval "%{lua:print(rpm.vercmp('$1', '$2'))}"`, before, got); order != "-1" {
			t.Errorf("for rpm %s is no upgrade from %s: %s", got, before, order)
		}
		before = got
	}
}

func TestAWrongReleaseIsRefused(t *testing.T) {
	tier.Long(t)
	for _, row := range []struct{ name, commands, reason string }{
		{"a tag without a section", "git tag v0.4.0", `not "## 0.4.0"`},
		{"a tag of an older section", "git tag v0.2.0", `not "## 0.2.0"`},
		{"a tag that is no version", "git tag v0.3", "neither vX.Y.Z"},
		{"a section that is not committed", "git tag v0.4.0; sed -i s/0.3.0/0.4.0/ CHANGELOG.md", `not "## 0.4.0"`},
		{"a changed file", "git tag v0.3.0; echo >>CHANGELOG.md", "M CHANGELOG.md"},
		{"a staged file", "git tag v0.3.0; touch new; git add new", "A  new"},
	} {
		t.Run(row.name, func(t *testing.T) {
			refused(t, newRepository(t), row.commands+"; packaging/packages.sh --release", row.reason)
		})
	}
}

func TestAMistypedDirectoryLosesNothing(t *testing.T) {
	tier.Long(t)
	dir := newRepository(t)
	for _, file := range []string{"thesis.txt", ".profile", "SHA256SUMS", "solevip_0.1.0_amd64.deb"} {
		mine := t.TempDir()
		refused(t, dir, fmt.Sprintf("echo mine >'%s/%s'; DIST='%[1]s' packaging/packages.sh", mine, file), file+" is not from an earlier build")
		shell(t, mine, `grep mine "$1"`, file)
	}
}

func TestReleaseNotesAreOneSection(t *testing.T) {
	tier.Long(t)
	dir := newRepository(t)
	const want = "### Added\n\n- [A](https://example.com/a/b/blob/TAG/docs/a.md#b), [C](https://example.org/c)."
	for _, tag := range []string{"v0.3.0-rc1", "v0.3.0"} {
		got := shell(t, dir, `git tag "$1"; GITHUB_SERVER_URL=https://example.com GITHUB_REPOSITORY=a/b packaging/release-notes.sh "$1"`, tag)
		if got != strings.Replace(want, "TAG", tag, 1) {
			t.Errorf("%s:\n%s", tag, got)
		}
	}
	refused(t, dir, "git tag various; packaging/release-notes.sh various", "would have the version 0.3.0")
}
