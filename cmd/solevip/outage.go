package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/outage"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/text/printable"
)

// proofTime is how long a command waits for the proof that a database's partner is complete, as a
// switchover does.
const proofTime = 5 * time.Second

// foresee says what a change would do to the groups. A node that died a moment ago looks alive until
// its lease is over, so it waits for the next beat of each node that the answer counts on.
func (f *client) foresee(ctx context.Context, change outage.Change) (api.Status, []outage.Move, error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		waited := time.Since(began)
		s, err := f.api().Status(ctx)
		if err != nil {
			return s, nil, err
		}
		moves := outage.Plan(s, change, waited)
		waits := func(m outage.Move) bool { return m.Unheard || m.Unproved && waited < proofTime }
		if !slices.ContainsFunc(moves, waits) {
			return s, moves, nil
		}
	}
}

// goingDown are the groups that a change may leave without a holder. If the daemon doesn't answer,
// the request that follows reports that.
func (f *client) goingDown(ctx context.Context, change outage.Change) []outage.Move {
	_, moves, _ := f.foresee(ctx, change)
	return slices.DeleteFunc(moves, func(m outage.Move) bool { return !m.Warns() })
}

func addYesFlag(c *cobra.Command) *bool {
	return c.Flags().BoolP("yes", "y", false, "don't ask, even if no node would hold a group")
}

// attended reports whether a person runs the command. A script learns of an outage on standard
// error alone, so that the output which it parses stays the same.
func (f *client) attended(c *cobra.Command) bool {
	return !f.json() && cli.IsTerminal(c.InOrStdin()) && cli.IsTerminal(c.ErrOrStderr())
}

// confirmOutage warns of groups that go down. At a terminal it asks as well; a script goes on.
func (f *client) confirmOutage(c *cobra.Command, down []outage.Move, yes bool) error {
	warnOfOutage(c.ErrOrStderr(), down)
	if ok, err := cli.Confirm(c, yes || len(down) == 0 || !f.attended(c)); ok || err != nil {
		return err
	}
	return hint.With(errors.New("nothing was changed"), "see solevip status; to continue without the question, add --yes")
}

// warnOfOutage writes a line for each reason why groups go down.
func warnOfOutage(w io.Writer, down []outage.Move) {
	type cause struct{ why, to, doubt string }
	var causes []cause
	byCause := map[cause][]outage.Move{}
	for _, m := range down {
		if m.Waits {
			fmt.Fprintf(w, "solevip: warning: %s stays on %s until the synchronous standby is ready: %s\n", m.Group.Name, m.Group.Holder, m.Why)
			continue
		}
		c := cause{m.Why, m.To, m.Doubt.What}
		if byCause[c] == nil {
			causes = append(causes, c)
		}
		byCause[c] = append(byCause[c], m)
	}
	for _, c := range causes {
		if names := groupNames(byCause[c]); c.doubt != "" {
			warnOfDoubt(w, names, c.to, c.doubt)
		} else {
			fmt.Fprintf(w, "solevip: warning: no node would hold %s, so clients would have no service: %s\n", names, c.why)
		}
	}
}

// warnOfDoubt writes why a member may fail to serve the groups that move to it. why may be "".
func warnOfDoubt(w io.Writer, groups, to, why string) {
	if why != "" {
		fmt.Fprintf(w, "solevip: warning: %s may fail to take over %s, so clients may have no service: %s\n", to, groups, why)
	}
}

// groupNames lists the groups of some moves, and counts those that would not fit a line.
func groupNames(moves []outage.Move) string {
	const most = 10
	var names []string
	for _, m := range moves {
		names = append(names, m.Group.Name)
	}
	return printable.ListFirst(names, most)
}
