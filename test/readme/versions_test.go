package readme

import (
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/dbkind"
)

func TestTheDocumentsNameTheTestedVersions(t *testing.T) {
	texts := documents(t)
	readme := strings.Join(strings.Fields(texts["README.md"]), " ")
	for _, k := range dbkind.All() {
		list := regexp.QuoteMeta(k.TestedList())
		if !regexp.MustCompile(k.Title + " " + list + `(;|\.( |$))`).MatchString(readme) {
			t.Errorf("README.md doesn't name %s %s", k.Title, k.TestedList())
		}
		if !regexp.MustCompile(`(?m)^\| ` + k.Title + ` \|[^|]+\| ` + list + ` \|`).MatchString(texts["docs/databases.md"]) {
			t.Errorf("the table in docs/databases.md doesn't have %s %s", k.Title, k.TestedList())
		}
	}
}
