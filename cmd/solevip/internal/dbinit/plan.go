package dbinit

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/dbstatus"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Plan is what init will do, and what is at stake. Lists of databases are null where they aren't
// known, or no step concerns the data.
type Plan struct {
	Node             string             `json:"node"`
	Steps            []string           `json:"steps"`
	Primary          string             `json:"writer,omitempty"` // the node that has the data; "" until one is chosen
	Databases        []database.Content `json:"databases"`        // of this server
	PrimaryDatabases []database.Content `json:"writer_databases"`
	Lost             []string           `json:"lost,omitempty"` // by the copy
	Warnings         []string           `json:"warnings,omitempty"`
	Next             string             `json:"next"` // the operator's step after the plan

	group    string
	steps    []database.Step
	explains int // the step before which the databases are shown; negative: none
}

// inspect adds what is at stake. A question without an answer becomes a warning.
func (i Init) inspect(ctx context.Context, plan *Plan, p database.Plan, d *api.Database) {
	ask := func(what string, question func(context.Context) error) {
		if err := i.Runner.watch(ctx, "reading "+what+": ", database.Step{Do: question}); err != nil {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s could not be read: %v", what, err))
		}
	}
	list := func(to *[]database.Content, contents func(context.Context) ([]database.Content, error)) func(context.Context) error {
		return func(ctx context.Context) error {
			found, err := contents(ctx)
			if err == nil {
				*to = append([]database.Content{}, found...)
			}
			return err
		}
	}
	ask("the server's tables", func(ctx context.Context) error {
		cautions, err := i.Server.Cautions(ctx, p)
		for _, c := range cautions {
			plan.Warnings = append(plan.Warnings, strings.TrimSuffix(c.Text+"; "+c.Advice(), "; "))
		}
		return err
	})
	if plan.explains < 0 {
		return
	}
	ask("the databases of "+p.Node, list(&plan.Databases, i.Server.Contents))
	if d.Restored {
		plan.Warnings = append(plan.Warnings, "the ledger was restored from a backup, and does not record the last primary; "+
			"compare the servers first, because writes that exist only on another server will be lost")
	}
	if !p.Replaced {
		if plan.Databases != nil && len(plan.Databases) == 0 {
			plan.Warnings = append(plan.Warnings, "this server has no database; if another node has the data, run solevip db init there first")
		}
		switch state := i.Server.Check(ctx); {
		case d.Primary != "":
		case !state.Up:
			plan.Warnings = append(plan.Warnings, "whether this server is a replica could not be read; if another node is the primary, run solevip db init there first")
		case !state.Writable || state.Lag >= 0:
			plan.Warnings = append(plan.Warnings, "this server is read-only or a replica, and its promotion ends any replication into it; if another node is the primary, run solevip db init there first")
		}
		return
	}
	if i.ContentsOf != nil {
		ask("the databases of "+d.Primary, list(&plan.PrimaryDatabases, func(ctx context.Context) ([]database.Content, error) { return i.ContentsOf(ctx, d.Primary) }))
	}
	plan.Lost = plan.losses(dbstatus.Errant(d.Server))
}

// losses names what a copy takes out of the server. errant are transactions that the primary is
// known to lack.
func (p Plan) losses(errant string) (out []string) {
	for _, c := range p.Databases {
		text := fmt.Sprintf("database %s (%s)", c.Name, printable.Size(c.Bytes))
		switch {
		case p.PrimaryDatabases == nil:
		case slices.ContainsFunc(p.PrimaryDatabases, func(w database.Content) bool { return w.Name == c.Name }):
			text += ", which is replaced by that of " + p.Primary
		default:
			text += ", which " + p.Primary + " does NOT have"
		}
		out = append(out, text)
	}
	if errant != "" {
		out = append(out, "errant transactions, which "+p.Primary+" doesn't have: solevip db extra "+p.group+" shows them")
	}
	return append(out, "the accounts of this server, which are replaced by those of "+p.Primary)
}

// nextStep sends the operator to the members that still need db init, or else to the status.
func nextStep(p database.Plan, d *api.Database) string {
	var others []string
	for _, n := range d.Nodes {
		if n.Node != p.Node && n.Node != d.Primary && (!p.Managed || n.Untrusted || n.Detached) {
			others = append(others, n.Node)
		}
	}
	if len(others) > 0 {
		return "on " + strings.Join(others, " and ") + ", set up the replica: " + problem.Solevip("db", "init", p.Group)
	}
	return "check that a standby can take over: " + problem.Solevip("db", "status", p.Group)
}

// Print shows the plan to a person.
func (p Plan) Print(w io.Writer) {
	if len(p.Steps) == 0 {
		fmt.Fprintf(w, "%s: nothing is left to do on %s\n", p.group, p.Node)
		defer fmt.Fprintf(w, "next: %s\n", p.Next)
	} else {
		fmt.Fprintf(w, "on %s:\n", p.Node)
	}
	for n, text := range p.Steps {
		if n == p.explains {
			printContents(w, p.Node, p.Databases)
			printContents(w, p.Primary, p.PrimaryDatabases)
		}
		fmt.Fprintf(w, "%3d. %s\n", n+1, text)
	}
	for _, text := range p.Lost {
		fmt.Fprintf(w, "     removed from the server on %s: %s\n", p.Node, text)
	}
	for _, text := range p.Warnings {
		fmt.Fprintf(w, "  ! %s\n", text)
	}
}

func printContents(w io.Writer, node string, all []database.Content) {
	if all != nil {
		fmt.Fprintf(w, "     %s has: %s\n", node, ListContents(all))
	}
}

// ListContents names databases with their sizes. A nil list is unknown.
func ListContents(all []database.Content) string {
	if all == nil {
		return "unknown"
	}
	names := []string{"no database"}
	for n, c := range all {
		names = append(names[:n], fmt.Sprintf("%s (%s)", c.Name, printable.Size(c.Bytes)))
	}
	return strings.Join(names, ", ")
}
