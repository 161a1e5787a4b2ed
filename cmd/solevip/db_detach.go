package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
)

const dbDetachUsage = `detach stops managing this node's database server. The primary stays writable and the replicas
read-only, also after a restart. Clients keep writing. detach shows its plan and asks first.

Run it on every member, in any order. From the first run on nothing fails over: the group stays with
the primary. To leave for good, then remove database: from the configuration. For a major upgrade, keep
it. solevip db init attaches the servers again.

  solevip db detach orders
  solevip db detach orders --dry-run`

// detachStepTime is how long one step may take. None copies data or restarts a server.
const detachStepTime = 2 * time.Minute

func newDBDetach() *cobra.Command {
	c := &cobra.Command{Use: "detach GROUP", Short: "stop managing this node's database server", Long: dbDetachUsage, Args: cli.Exactly("GROUP")}
	yes := c.Flags().BoolP("yes", "y", false, "don't ask")
	dry := c.Flags().Bool("dry-run", false, "only show what would be done")
	forget := c.Flags().Bool("forget", false, "once database: is removed from the configuration, let every member take the group")
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		makePlan := f.planDetach
		if *forget {
			makePlan = f.planForget
		}
		s, err := f.statusWithQuorum(c.Context())
		if err != nil {
			return err
		}
		if s, err = only(s, args[0]); err != nil {
			return cli.UsageError(err)
		}
		if !s.Quorum {
			return hint.With(errors.New("there is no quorum, so the current primary is unknown"),
				`start solevip on the other nodes; if they are gone for good, see "Leaving without a quorum" in docs/databases.md`)
		}
		p := detachPlan{node: s.Node, stop: func() {}}
		defer func() { p.stop() }()
		if err := makePlan(c.Context(), s, &p); err != nil {
			return err
		}
		if f.json() {
			return cli.PrintJSON(c.OutOrStdout(), map[string]any{"node": p.node, "steps": p.texts()})
		}
		return p.run(c, *dry, *yes)
	}
	return c
}

// quorumTime is how long detach waits for a quorum. A reload comes just before --forget, and may cost an election.
const quorumTime = 10 * time.Second

// statusWithQuorum returns a status without a quorum only after quorumTime.
func (f *client) statusWithQuorum(ctx context.Context) (api.Status, error) {
	for end := time.Now().Add(quorumTime); ; time.Sleep(200 * time.Millisecond) {
		if s, err := f.api().Status(ctx); err != nil || s.Quorum || time.Now().After(end) {
			return s, err
		}
	}
}

// detachPlan is what detach finds to do.
type detachPlan struct {
	node  string
	steps []database.Step
	after string // how things stand after the steps, and what to do next
	stop  func() // closes the connections to the server
}

func (p *detachPlan) texts() []string {
	out := []string{}
	for _, s := range p.steps {
		out = append(out, s.Text)
	}
	return out
}

func (p *detachPlan) run(c *cobra.Command, dry, yes bool) error {
	out := c.OutOrStdout()
	if len(p.steps) == 0 {
		_, err := fmt.Fprintf(out, "nothing is left to do on %s\n%s\n", p.node, p.after)
		return err
	}
	fmt.Fprintf(out, "on %s:\n", p.node)
	for n, text := range p.texts() {
		fmt.Fprintf(out, "%3d. %s\n", n+1, text)
	}
	if dry {
		return nil
	}
	if ok, err := cli.Confirm(c, yes); !ok {
		return err
	}
	for n, s := range p.steps {
		ctx, cancel := context.WithTimeoutCause(c.Context(), detachStepTime, fmt.Errorf("not done within %v", detachStepTime))
		err := s.Do(ctx)
		cancel()
		if err != nil {
			return hint.With(fmt.Errorf("step %d: %w", n+1, err), "fix the error and run the command again; completed steps are not repeated")
		}
		failpoint.Reach("command.detach.step-done")
		fmt.Fprintf(out, "%3d. done\n", n+1)
	}
	_, err := fmt.Fprintln(out, p.after)
	return err
}

func (f *client) planDetach(ctx context.Context, s api.Status, p *detachPlan) error {
	group := s.Groups[0].Name
	g, err := databaseOf(s.Configuration.File, s.Node, group)
	if err != nil {
		return err
	}
	d := s.Groups[0].Database
	if d == nil {
		return hint.With(fmt.Errorf("the daemon has no database configured for group %s", group), "solevip reload")
	}
	// Where db init never got as far as the ledger, no server depends on another: each stays as it is.
	request := api.DetachRequest{Group: group, Operator: operatorName(), DryRun: true}
	recorded := d.Primary != "" || d.Restored
	if recorded {
		if err := f.api().Detach(ctx, request); err != nil {
			return err
		}
	}
	conf, err := config.Load(s.Configuration.File, config.Options{Node: s.Node, Files: config.NeedFiles})
	if err != nil {
		return err
	}
	server, err := databases.DetachDriver(conf, s.Node, g, f.runDir)
	if err != nil {
		return err
	}
	p.stop = server.Stop
	ctx, cancel := context.WithTimeout(ctx, detachStepTime)
	defer cancel()
	state := database.AwaitAnswer(ctx, server)
	primary := d.Primary == s.Node || !recorded && state.Writable
	switch {
	case !state.Up:
		return hint.With(fmt.Errorf("the database server of %s is not responding", group), "start it with systemctl, and run this again")
	case state.Writable && !primary:
		return hint.With(fmt.Errorf("this database server is writable, but %s is the primary", d.Primary), "make it read-only, and run this again")
	}
	own, err := server.Detach(ctx, primary)
	if err != nil {
		return fmt.Errorf("the database server of %s: %w", group, err)
	}
	closing, warning, err := planFilterRelease(ctx, s.Configuration.File, s.Node, g, server)
	if err != nil {
		return fmt.Errorf("the listening addresses of %s: %w", group, err)
	}
	own = append(own, closing...)
	if recorded && (len(own) > 0 || d.DetachedBy == "" || !d.IsDetached(s.Node)) {
		p.steps = append(p.steps, f.recordDetach(group, d.Primary))
	}
	p.steps = append(p.steps, own...)
	is := "read-only"
	if primary {
		is = "writable"
	}
	p.after = fmt.Sprintf("%s: the database server on %s is no longer managed by solevip, and is %s\n"+
		"next: run this on every member; then remove database: from the configuration, and run solevip apply\n"+
		"for a major upgrade, keep database: and see docs/database-operation.md", group, s.Node, is)
	if slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Name == group && g.NodePort != 0 }) {
		p.after += "\nnode_port needs a database: first move the clients to the server's own port; see docs/node-port.md"
	}
	if warning != "" {
		p.after += "\n" + warning
	}
	return nil
}

// recordDetach is the step in the ledger. The steps after it were chosen for a primary, and the group
// may have moved while the operator read them.
func (f *client) recordDetach(group, primary string) database.Step {
	return database.Step{
		Text: fmt.Sprintf("record that the database of %s is detached: only %s may hold the group, and nothing fails over", group, primary),
		Do: func(ctx context.Context) error {
			return f.api().Detach(ctx, api.DetachRequest{Group: group, Operator: operatorName(), Primary: primary})
		},
	}
}

func (f *client) planForget(ctx context.Context, s api.Status, p *detachPlan) error {
	r := api.DetachRequest{Group: s.Groups[0].Name, Operator: operatorName(), Forget: true}
	trial := r
	trial.DryRun = true
	p.steps = []database.Step{{
		Text: fmt.Sprintf("forget the database of %s: every member may take the VIP, even one whose server is read-only", r.Group),
		Do:   func(ctx context.Context) error { return f.api().Detach(ctx, r) },
	}}
	p.after = r.Group + " is a group without a database\nnext: check which members can take over: solevip status " + r.Group
	return f.api().Detach(ctx, trial)
}
