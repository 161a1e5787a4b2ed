package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/page"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbinit"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/problem"
)

func newDBStatus() *cobra.Command {
	c := &cobra.Command{
		Use: "status [GROUP]", Short: "show each member's role, state and lag, and whether it can take over", Args: cobra.MaximumNArgs(1),
		Long: "status shows the primary, and the synchronous standby that can take over.\n" +
			"Exit codes: 0 every database has both, 2 some database does not, 1 can't tell.",
	}
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		s, err := f.api().Status(c.Context())
		if err != nil {
			complain(c.ErrOrStderr(), err)
			return exit(api.ExitCantTell)
		}
		if len(args) == 1 {
			if s, err = only(s, args[0]); err != nil {
				return cli.UsageError(err)
			}
		}
		known := map[string]*api.Database{}
		result := 0
		for _, g := range s.Groups {
			if g.Database == nil {
				continue
			}
			known[g.Name] = g.Database
			if !g.Paired() {
				result = api.ExitNotHeld
			}
		}
		if f.json() {
			if err := cli.PrintJSON(c.OutOrStdout(), known); err != nil {
				return err
			}
			return code(result)
		}
		if len(known) == 0 {
			return hint.With(fmt.Errorf("no group has a database"), "write database: mariadb in a group; see docs/databases.md")
		}
		for _, g := range s.Groups {
			if g.Database != nil {
				printDatabase(c.OutOrStdout(), s.Node, g)
			}
		}
		return code(result)
	}
	return c
}

// printDatabase shows the data behind a group.
func printDatabase(w io.Writer, self string, g api.Group) {
	d := g.Database
	fmt.Fprintln(w, databaseHeadline(g))
	if d.Unread { // the rest would be read from an empty ledger
		return
	}
	if next := g.Verdict.Cause; next.Advice() != "" && !g.Verdict.Passing && !pointsHere(self, g) {
		next.Command = page.Task{Command: next.Command, RunOn: next.RunOn}.CommandAt(self)
		fmt.Fprintf(w, "  next: %s\n", next.Advice())
	}
	if g.Blocked != "" && g.Verdict.State != api.StateDown { // or it is the verdict's cause
		fmt.Fprintf(w, "  blocked: %s\n", g.Blocked)
	}
	if d.Named {
		fmt.Fprintf(w, "  %s was chosen as the primary by %s\n", d.Writer, d.Entrusted)
	}
	rows := [][]string{{"  NODE", "ROLE", "SERVER", "CAN TAKE OVER", ""}}
	for _, n := range d.Nodes {
		rows = append(rows, databaseRow(g, n))
	}
	_ = cli.Table(w, rows...)
	if d.Server == nil {
		return
	}
	s := d.Server
	fmt.Fprintf(w, "  on %s: %s\n", self, joined(", ", s.Version, openWords(s), lagWords(s), s.Doing, s.Failed))
	if s.Copying.Phase != "" {
		fmt.Fprintf(w, "  in progress: %s\n", dbinit.Progress(s.Copying))
	}
	if s.Extra != "" {
		fmt.Fprintf(w, "  %s has errant transactions: %s\n", self, s.Extra)
	}
	if s.NotSetUp && len(s.Problems) > 0 {
		fmt.Fprintf(w, "  this server is not set up yet; solevip db init %s changes the settings below for you\n", g.Name)
	}
	for _, p := range s.Problems {
		fmt.Fprintf(w, "  ! %s\n", joined("; ", p.Text, p.Advice()))
	}
}

// databaseHeadline is the verdict, and who has the writes. Scripts look for the latter in the first
// line. A daemon of an older release gives no verdict.
func databaseHeadline(g api.Group) string {
	d, state := g.Database, g.Verdict.State
	switch {
	case state == "":
		return g.Name + ": " + g.Data()
	case d.Writer == "" || state == api.StateUnknown:
		return g.Headline()
	case state == api.StateReady || d.DetachedBy != "":
		return fmt.Sprintf("%s (%s)", g.Headline(), g.Data())
	case state == api.StateDown:
		return fmt.Sprintf("%s (nobody writes; %s wrote last)", g.Headline(), d.Writer)
	case g.Failsafe && !d.NoWrites.IsZero(): // only the holder sees its server
		return g.Headline()
	case d.Partner == "":
		return fmt.Sprintf("%s (%s writes, alone)", g.Headline(), d.Writer)
	case slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == d.Partner && n.Complete }):
		return fmt.Sprintf("%s (%s writes; %s has every acknowledged write)", g.Headline(), d.Writer, d.Partner)
	}
	return fmt.Sprintf("%s (%s writes)", g.Headline(), d.Writer)
}

// pointsHere reports whether the verdict's next step is this very command on this node.
func pointsHere(self string, g api.Group) bool {
	cause := g.Verdict.Cause
	return cmp.Or(cause.RunOn, self) == self && cause.Command == problem.Solevip("db", "status", g.Name)
}

// databaseRow is one member's line.
func databaseRow(g api.Group, n api.DatabaseNode) []string {
	d := g.Database
	role, server, can := "replica", "down", "no"
	switch {
	case n.Off:
		server = "off"
	case n.Unknown:
		server = "unknown"
	case n.Up:
		server = "up"
	}
	if n.MayTakeOver && g.Verdict.State != api.StateNoFailover {
		can = "yes"
	}
	switch {
	case d.Writer == "": // the first line says why
		role, n.Why = "-", ""
	case n.Detached:
		role = "-"
	case n.Node == d.Writer && (g.Held || g.UpInPart()) && n.Up && d.NoWrites.IsZero(), n.Node == d.Writer && g.Failsafe && n.Unknown:
		role, can = "primary", "-"
	case n.Node == d.Writer:
		role, can = "last primary", "-"
	case n.Node == d.Partner:
		role = "sync standby"
	}
	return []string{"  " + n.Node, role, server, can, joined("; ", n.Why, n.Note)}
}

func openWords(s *api.DatabaseServer) string {
	switch {
	case !s.Up:
		return "down"
	case s.Writable && s.AnswersHeld:
		return "writable, " + cli.Count(s.Waiting, "waiting commit") + ", replies to clients held back"
	case s.Writable && s.Waiting > 0:
		return "writable, " + cli.Count(s.Waiting, "waiting commit")
	case s.Writable:
		return "writable"
	}
	return "read-only"
}

func lagWords(s *api.DatabaseServer) string {
	if s.Writable || s.LagMS < 0 || !s.Up {
		return ""
	}
	return fmt.Sprintf("%d s behind", s.LagMS/1000)
}

// joined joins what isn't empty.
func joined(by string, parts ...string) string {
	var out []string
	for _, p := range parts {
		if p != "" {
			out = append(out, p)
		}
	}
	return strings.Join(out, by)
}
