package dbkind

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var numbers = regexp.MustCompile(`^\d+(\.\d+)?`)

// Major returns the major version in a server's own version string, such as 19 for "19rc1" and
// 10.11 for "10.11.18-MariaDB-log". It returns "" if the string doesn't begin with a number.
func (k Kind) Major(version string) string {
	major := numbers.FindString(version)
	if !k.TwoPartMajor {
		major, _, _ = strings.Cut(major, ".")
	}
	return major
}

// TestedList names the tested major versions, as messages and the manual do.
func (k Kind) TestedList() string { return strings.Join(k.Tested, ", ") }

// Untested returns a warning and its remedy if a server's major version is not among the tested
// ones. Both are "" otherwise, and for a server that has not reported its version.
func (k Kind) Untested(version string) (warning, remedy string) {
	major := k.Major(version)
	if major == "" || slices.Contains(k.Tested, major) {
		return "", ""
	}
	return fmt.Sprintf("%s %s is untested with this release of solevip (tested: %s)", k.Title, major, k.TestedList()),
		"before you rely on it, try a switchover, a failover and a rebuild on a test cluster"
}
