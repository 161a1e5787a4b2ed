package rules

import (
	"strings"
	"testing"
)

// groups says what the packages in each folder of internal may import at most. A package's own row
// narrows that.
var groups = map[string]row{
	"problem": {why: "every package may import it"},
	"private": {why: "it only wraps text that may quote rows"},
	"text":    {why: "it only transforms strings"},
	"host":    {may: []string{"proc"}, why: "it talks to the operating system, and knows no feature"},
	"network": {may: []string{"internal/text/..."}, why: "it serves listeners and HTTP clients, and knows no feature"},
	"service": {may: []string{"durable", "proc", "internal/host/...", "internal/text/..."}, why: "it starts and stops services, and knows no ledger"},
	"cluster": {may: []string{"arbiter/...", "cert", "claim", "internal/network/...", "internal/text/..."}, why: "it serves the ledger and the lease"},
	"db":      {may: []string{"durable", "internal/host/systemctl", "proc", "arbiter", "database/...", "internal/private", "internal/text/..."}, why: "it serves the database layer, and knows no status"},
	"status":  {may: []string{"api", "arbiter", "internal/service", "internal/text/..."}, why: "it only interprets a status"},
}

func TestAFolderOfInternalLimitsItsImports(t *testing.T) {
	for dir, r := range layout {
		below, isInternal := strings.CutPrefix(dir, "internal/")
		if !isInternal {
			continue
		}
		name, _, _ := strings.Cut(below, "/")
		group, known := groups[name]
		if !known {
			t.Errorf("%s belongs in one of the existing folders of internal", dir)
		}
		siblings := row{may: []string{"internal/" + name + "/..."}}
		for _, imported := range r.may {
			if !group.knows(imported) && !siblings.knows(imported) {
				t.Errorf("internal/%s may not import %s, as %s does: %s", name, imported, dir, group.why)
			}
		}
	}
}
