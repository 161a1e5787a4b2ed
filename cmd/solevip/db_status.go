package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/dbstatus"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbinit"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/problem"
)

func newDBStatus() *cobra.Command {
	c := &cobra.Command{
		Use: "status [GROUP]", Short: "show each member's role, state and lag, and whether it can take over", Args: cobra.MaximumNArgs(1),
		Long: "status shows each member's role, state, replay lag and position, and whether it can take over.\n" +
			"Only the synchronous standby can; a healthy further replica shows \"no (async)\". Run it on any node.\n" +
			"Each member reports once a second, so the positions of a busy database differ even without lag.\n" +
			"Exit codes: 0 every database has a primary and a sync standby, 2 some database does not, 1 can't tell.",
	}
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		s, err := f.api().Status(c.Context())
		if err != nil {
			complain(c.ErrOrStderr(), err)
			return exit(api.ExitCantTell)
		}
		whole := s
		if len(args) == 1 {
			if s, err = only(s, args[0]); err != nil {
				return cli.UsageError(err)
			}
		}
		known := map[string]databaseJSON{}
		result := 0
		for _, g := range s.Groups {
			if g.Database == nil {
				continue
			}
			known[g.Name] = databaseJSON{g.Database, g.Candidates, g.InForce}
			if !g.HasStandby() {
				result = api.ExitNotHeld
			}
		}
		if f.json() {
			if err := cli.PrintJSON(c.OutOrStdout(), known); err != nil {
				return err
			}
			return code(result)
		}
		if len(s.Groups) == 0 && len(s.Served) > 0 {
			return hint.With(fmt.Errorf("%s is a shared arbiter, and manages no database", s.Node), "run this command on a node of the database's own cluster")
		}
		if len(known) == 0 {
			return hint.With(fmt.Errorf("no group has a database"), "add database: postgresql, mysql or mariadb to a group in the configuration; see docs/databases.md")
		}
		for _, g := range s.Groups {
			if g.Database != nil {
				printDatabase(c.OutOrStdout(), whole, g)
			}
		}
		return code(result)
	}
	return c
}

// databaseJSON is a group's entry in the JSON of db status.
type databaseJSON struct {
	*api.Database
	Candidates []api.Candidate `json:"candidates,omitempty"`
	InForce    string          `json:"protection_in_force,omitempty"`
}

// printDatabase writes the verdict, the members, this node's server, and the problems.
func printDatabase(w io.Writer, s api.Status, g api.Group) {
	d := g.Database
	fmt.Fprintln(w, dbstatus.Headline(g))
	if d.Unread { // the rest would be read from an empty ledger
		return
	}
	printMembers(w, g)
	if g.InForce != "" {
		fmt.Fprintf(w, "  protection: %s\n", problem.ProtectionWords(g.InForce))
	}
	if d.Named {
		fmt.Fprintf(w, "  %s was chosen as the primary by an operator (%s)\n", d.Primary, d.LossAccepted)
	}
	problems := dbstatus.Problems(s, g)
	if d.Server != nil {
		printServer(w, s.Node, g, problems)
	}
	for _, p := range problems {
		next := formatTask(w, s.Node, adviceOf(p))
		if p.What == "" { // the first line has it
			fmt.Fprintf(w, "  next%s: %s\n", p.Code.Tag(), next)
			continue
		}
		fmt.Fprintf(w, "  ! %s%s\n", problem.Reword(p.What), p.Code.Tag())
		if next != "" {
			fmt.Fprintf(w, "    next: %s\n", next)
		}
	}
}

func printMembers(w io.Writer, g api.Group) {
	rows := dbstatus.Table(g)
	for _, row := range rows {
		row[0] = "  " + row[0]
	}
	_ = cli.Table(w, rows...)
	for _, line := range dbstatus.Comparisons(g) {
		fmt.Fprintln(w, "  "+line)
	}
}

// printServer writes what only the server's own node knows.
func printServer(w io.Writer, self string, g api.Group, problems []api.Problem) {
	s := g.Database.Server
	doing := dbstatus.Activity(g, problems)
	if s.Up {
		state := joined(", ", "version "+s.Version, openWords(s, endpoint(g)), ownPosition(self, g.Database))
		fmt.Fprintf(w, "  on %s: %s\n", self, joined("; ", state, doing))
	} else if doing != "" {
		fmt.Fprintf(w, "  on %s: %s\n", self, doing)
	}
	if s.Copying.Phase != "" {
		fmt.Fprintf(w, "  in progress: %s\n", dbinit.Progress(s.Copying))
	}
	if s.NotSetUp && len(s.Problems) > 0 && s.Copying.Phase == "" {
		fmt.Fprintf(w, "  this server is not set up yet; solevip db init %s changes the settings below for you\n", g.Name)
	}
}

func openWords(s *api.DatabaseServer, endpoint string) string {
	switch {
	case s.Writable && s.AnswersHeld:
		return "writable, but solevip stalls all clients on the " + endpoint + " and the server's own addresses, " +
			"reads included, until a standby confirms the last commits or solevip switches to asynchronous commits"
	case s.Writable && s.Waiting > 0 && s.OldestWaitMS > 0: // shorter waits are normal
		return fmt.Sprintf("writable, with %s waiting for the standby, the oldest for %d s", cli.Count(s.Waiting, "commit"), s.OldestWaitMS/1000)
	case s.Writable:
		return "writable"
	}
	return "read-only"
}

// ownPosition stands in for this node's row where that has no values, as without a quorum.
func ownPosition(self string, d *api.Database) string {
	s := d.Server
	switch {
	case s.Position == "" || slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == self && n.LSN+n.GTID != "" }):
		return ""
	case s.Writable || s.LagMS < 0:
		return "at position " + s.Position
	}
	return fmt.Sprintf("at position %s, %d s behind", s.Position, s.LagMS/1000)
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
