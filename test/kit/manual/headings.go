package manual

import (
	"regexp"
	"strings"
	"testing"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	headingLine  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchors = regexp.MustCompile(`[^\pL\pN _-]`)
)

// HasHeading reports whether a link such as "docs/install.md#firewalls" leads to a heading, by the
// anchor that GitHub gives it, or by the one that a renamed heading keeps for published links. A
// link to a whole document does not.
func HasHeading(t *testing.T, link string) bool {
	t.Helper()
	name, anchor, _ := strings.Cut(link, "#")
	prose := fencedBlock.ReplaceAllString(Text(t, name), "")
	for _, m := range headingLine.FindAllStringSubmatch(prose, -1) {
		if strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return strings.Contains(prose, `<a id="`+anchor+`"></a>`+"\n\n#")
}
