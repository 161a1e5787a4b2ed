package sim

import (
	"testing"

	"github.com/solevip/solevip/test/kit/planted"
)

// edit is a [planted.Edit] in the row of its mistake.
type edit struct{ file, before, after string }

// sources are the texts of an overlay that has all these mistakes.
func sources(t *testing.T, root string, all []mistake) map[string]string {
	var edits []planted.Edit
	for _, m := range all {
		for _, e := range m.edits {
			edits = append(edits, planted.Edit{Mistake: m.name, File: e.file, Before: e.before, After: e.after})
		}
	}
	return planted.Sources(t, root, edits)
}
