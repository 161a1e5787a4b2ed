// Package dbloss describes the data that db rebuild and db accept-loss give up. It works from the
// status and the ledger's record, which daemons of every release provide. It changes nothing.
package dbloss

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Cluster is a group's state, as the local daemon reports it.
type Cluster struct {
	Self, Group string
	Database    api.Database
	Record      arbiter.Record // zero if it could not be read
}

func (c Cluster) member(name string) api.DatabaseNode {
	if i := slices.IndexFunc(c.Database.Nodes, func(n api.DatabaseNode) bool { return n.Node == name }); i >= 0 {
		return c.Database.Nodes[i]
	}
	return api.DatabaseNode{}
}

// facts returns a member's last report of its server.
func (c Cluster) facts(node string) proof.Facts {
	reported, _ := c.Record.Nodes[node].Server(c.Group)
	f, _ := proof.Parse(reported.Facts)
	return f
}

func (c Cluster) refusal(format string, args ...any) error {
	return &api.Error{What: fmt.Sprintf(format, args...), Hint: "nothing was changed; see " + problem.Solevip("db", "status", c.Group)}
}

// layout formats a plan. Each row is a label and a text.
func layout(title string, rows [][2]string, warnings []string) string {
	var b strings.Builder
	fmt.Fprintln(&b, title)
	for _, r := range rows {
		fmt.Fprintf(&b, "  %-20s %s\n", r[0]+":", r[1])
	}
	for _, w := range warnings {
		fmt.Fprintf(&b, "  ! %s\n", w)
	}
	return printable.Lines(b.String())
}
