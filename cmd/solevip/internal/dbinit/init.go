package dbinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/problem"
)

// Daemon is the one on this node.
type Daemon interface {
	AcceptLoss(context.Context, api.AcceptLossRequest) error
	Rebuild(context.Context, api.RebuildRequest) (api.RebuildAnswer, error)
	Status(context.Context) (api.Status, error)
}

// Server is the database server on this node.
type Server interface {
	Contents(context.Context) ([]database.Content, error)
	Cautions(context.Context, database.Plan) ([]dbstate.Problem, error)
	Received() uint64
	Check(context.Context) dbstate.State
	Setup(context.Context, database.Plan) ([]database.Step, error)
}

// Init is the setup of one group's server on this node.
type Init struct {
	For         database.Plan // what the ledger says is filled in later
	Daemon      Daemon
	Server      Server
	Kind        dbkind.Kind // of Server
	Port        uint16      // of Server
	BackendPort uint16      // the port of Server itself, if it doesn't listen on Port
	Recorded    func() bool // the daemon manages this very server; it may be nil
	Operator    string
	Runner      Runner
	// Align compares this server's settings with the primary's. Its steps come before the copy, and
	// its notes are shown with the plan. It may be nil.
	Align func(ctx context.Context, primary string) (steps []database.Step, notes []string, err error)
	// CheckLogins returns warnings about clients that could not log in after a move. It may be nil.
	CheckLogins func(ctx context.Context, primary string) []string
	// PlanKeys returns the steps that copy the primary's generated certificate and keys. It may be nil.
	PlanKeys func(ctx context.Context, p database.Plan, primary string) ([]database.Step, error)
	// CheckCopy refuses a copy that this server can't use. It may be nil.
	CheckCopy func(ctx context.Context, primary string) error
	// Attach is asked only where the server was detached.
	Attach func(context.Context, api.DetachRequest) error
	// Vouch is set where the operator wants this replica's data kept, in place of a copy.
	Vouch func(context.Context, api.VouchRequest) error
	// Backup is the rebuild_command that brings the data; "" for a copy from the writer.
	Backup string
	// ContentsOf asks another node for its databases. It may be nil.
	ContentsOf func(ctx context.Context, node string) ([]database.Content, error)
}

const (
	readyWithin  = time.Minute // for the ledger, and for a server that restarts
	quorumWithin = 20 * time.Second
	followWithin = 10 * time.Second // for a server that may only have lost its connection
	retryWithin  = 70 * time.Second // MariaDB's and MySQL's replicas connect again after a minute
	syncWithin   = 10 * time.Second // for a new replica to become the standby
	heldWithin   = 3 * time.Minute  // for the first claim, which may have to fence
)

var errNoQuorum = errors.New("there is no quorum")

// Plan finds what is to be done. It changes nothing.
func (i Init) Plan(ctx context.Context) (Plan, error) {
	// A daemon that has just started may not know yet who has the data. Without a quorum there is
	// still a plan to look at, and Do checks that it is up to date.
	doubt := i.Runner.await(ctx, "the ledger", quorumWithin, func(ctx context.Context) error {
		s, _, err := i.status(ctx)
		if err == nil && !s.Quorum {
			return errNoQuorum
		}
		return err
	})
	var g api.Group
	err := i.Runner.await(ctx, "the server of "+i.For.Group, readyWithin, func(ctx context.Context) (err error) {
		if _, g, err = i.status(ctx); err != nil {
			return err
		}
		return i.unready(ctx, g.Database)
	})
	if _, hinted := hint.Of(err); hinted {
		return Plan{}, err
	} else if err != nil {
		return Plan{}, hint.With(err, "nothing was changed; the server and solevip must both run: see solevip db status")
	}
	if err := i.checkOwnReplication(ctx, g.Database); err != nil {
		return Plan{}, err
	}
	d, p := i.afterFollowing(ctx, g.Database), i.For
	if err := i.mayAttach(d); err != nil {
		return Plan{}, err
	}
	p.Managed, p.Data = d.Primary != "" && d.DetachedBy == "", d.Primary == "" || d.Primary == p.Node
	vouches := !p.Data && i.Vouch != nil && !i.hasCopy(d)
	if vouches && (!i.follows(d) || d.Server.Errant != "") {
		return Plan{}, notKept(d)
	}
	p.Replaced = !p.Data && !i.hasCopy(d) && !vouches
	if p.Replaced && i.Backup == "" && i.CheckCopy != nil {
		if err := i.CheckCopy(ctx, d.Primary); err != nil {
			return Plan{}, hint.With(err, "nothing was changed")
		}
	}
	plan := Plan{Node: p.Node, Primary: d.Primary, Next: nextStep(p, d), group: p.Group, explains: -1}
	err = i.Runner.watch(ctx, "reading the server's settings: ", database.Step{Do: func(ctx context.Context) (err error) {
		plan.steps, err = i.Server.Setup(ctx, p)
		return err
	}})
	if err != nil {
		return Plan{}, fmt.Errorf("the server of %s: %w", p.Group, err)
	}
	i.checkRestarts(plan.steps, p)
	differs := false
	if i.Align != nil && !p.Data {
		steps, notes, err := i.Align(ctx, d.Primary)
		if err != nil {
			return Plan{}, err
		}
		plan.steps, plan.Warnings, differs = append(plan.steps, steps...), notes, len(notes) > 0
	}
	if i.PlanKeys != nil && !p.Data {
		steps, err := i.PlanKeys(ctx, p, d.Primary)
		if plan.steps = append(plan.steps, steps...); err != nil {
			plan.Warnings = append(plan.Warnings, "certificates were not compared with the primary's: "+err.Error())
		}
	}
	if p.Replaced || !p.Managed {
		plan.explains = len(plan.steps)
	}
	if doubt != nil {
		plan.Warnings = append(plan.Warnings, "this plan may be out of date: "+doubt.Error())
	}
	if p.Replaced && i.follows(d) {
		plan.Warnings = append(plan.Warnings, "this server replicates already, but solevip can't know whether it has the same data, so the server will be rebuilt; "+
			"if you have compared the two servers, --keep-data skips the rebuild")
	}
	if warning, remedy := i.Kind.Untested(cmp.Or(i.Server.Check(ctx).Version, d.Server.Version)); warning != "" {
		plan.Warnings = append(plan.Warnings, warning+"; "+remedy)
	}
	i.inspect(ctx, &plan, p, d)
	if i.CheckLogins != nil {
		plan.Warnings = append(plan.Warnings, i.CheckLogins(ctx, d.Primary)...)
	}
	if vouches {
		plan.steps = append(plan.steps, i.vouch(d.Primary))
	}
	switch {
	case d.DetachedBy != "":
		plan.steps = append(plan.steps, i.attach(), i.held())
	case !p.Managed:
		plan.steps = append(plan.steps, i.record(), i.held())
	case p.Replaced && d.IsDetached(p.Node):
		plan.steps = append(plan.steps, i.replace(plan), i.attach())
	case d.IsDetached(p.Node):
		plan.steps = append(plan.steps, i.attach())
	case p.Replaced:
		plan.steps = append(plan.steps, i.replace(plan))
	case p.Data && (len(plan.steps) > 0 || unheld(g, p.Node) != nil):
		plan.steps = append(plan.steps, i.held())
	}
	if p.Replaced && differs {
		plan.steps[len(plan.steps)-1].Settles = true
		plan.steps = append(plan.steps, i.alignAgain(d.Primary))
	}
	for _, s := range plan.steps {
		plan.Steps = append(plan.Steps, s.Text)
	}
	return plan, context.Cause(ctx)
}

// alignAgain copies the settings that need something in the data: a plugin, a time zone, a password.
func (i Init) alignAgain(primary string) database.Step {
	return database.Step{Text: "compare the settings again, because some only work with the primary's data", Do: func(ctx context.Context) error {
		steps, _, err := i.Align(ctx, primary)
		for _, step := range steps {
			fmt.Fprintln(i.Runner.Out, "  "+step.Text)
			err = errors.Join(err, step.Do(ctx))
		}
		return err
	}}
}

// Do carries a plan out. It changes nothing before the ledger can take the record.
func (i Init) Do(ctx context.Context, plan Plan) error {
	err := i.Runner.await(ctx, "the ledger", readyWithin, func(ctx context.Context) error {
		switch s, g, err := i.status(ctx); {
		case err != nil:
			return err
		case !s.Quorum:
			return errNoQuorum
		case s.Upgrade != nil && s.Upgrade.Version < arbiter.OldestVersion:
			return fmt.Errorf("%s; still waiting for: %v", arbiter.WhyOutdated, s.Upgrade.WaitsFor)
		case g.Database.Primary != plan.Primary:
			return final{fmt.Errorf("the plan is out of date: %s is the primary now", cmp.Or(g.Database.Primary, "no node"))}
		}
		return nil
	})
	if err != nil {
		return hint.With(err, "nothing was changed; see solevip status, and run the command again")
	}
	if err := i.Runner.Run(ctx, plan.steps); err != nil {
		return err
	}
	if plan.Primary != "" && plan.Primary != plan.Node && len(plan.steps) > 0 {
		i.awaitStandby(ctx)
	}
	fmt.Fprintf(i.Runner.Out, "%s: the database server on %s is set up\nnext: %s\n", plan.group, plan.Node, plan.Next)
	return nil
}

// status returns the daemon's status, and the group in it. The group has a database with a server.
func (i Init) status(ctx context.Context) (api.Status, api.Group, error) {
	s, err := i.Daemon.Status(ctx)
	if err != nil {
		return s, api.Group{}, err
	}
	n := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == i.For.Group })
	if n < 0 || s.Groups[n].Database == nil || s.Groups[n].Database.Server == nil {
		return s, api.Group{}, final{fmt.Errorf("the daemon knows no database for group %s; first run solevip reload", i.For.Group)}
	}
	return s, s.Groups[n], nil
}

// unready says why the server can't be set up at this moment. Once another node has the data, the
// daemon closes this server, which cuts sessions off and restarts PostgreSQL.
func (i Init) unready(ctx context.Context, d *api.Database) error {
	if i.BackendPort != 0 && d.Primary == "" { // an existing pair may be behind a proxy
		return final{fmt.Errorf("database.port is %d, but the server uses %d", i.Port, i.BackendPort)}
	}
	for _, n := range d.Nodes {
		if at, err := netip.ParseAddrPort(n.Address); err == nil && n.Node == d.Primary && n.Node != i.For.Node && at.Port() != i.Port {
			return final{fmt.Errorf("this server uses port %d, and the primary %d: database.port must be the same on every node", i.Port, at.Port())}
		}
	}
	state := i.Server.Check(ctx)
	switch other := d.Primary != "" && d.Primary != i.For.Node; {
	case state.LockedOut && len(state.Problems) > 0:
		return final{hint.With(errors.New(state.Problems[0].Text),
			"nothing was changed; put the account's password into a file that only root can read, name it as groups."+i.For.Group+".database.password_file, and run solevip reload")}
	case state.Up && !d.Server.Up && slices.ContainsFunc(d.Server.Problems, func(p api.DatabaseProblem) bool { return p.Code == problem.LoginsRefused }):
		return errors.New("the daemon can't log in to the database server; if database.password_file has changed, run solevip reload")
	case !state.Up && !d.Server.Up && d.Server.Stopped: // a start without the drop-in leaves the note of a stop
		return final{errors.New("the server was stopped; start it with systemctl")}
	case !state.Up && len(state.Problems) > 0:
		return errors.New(state.Problems[0].Text)
	case !state.Up:
		return errors.New("the database server is not responding")
	case i.Recorded != nil && !i.Recorded():
		return errors.New("the daemon has not recorded this server, and may manage another; run solevip reload")
	case other && (state.Writable || d.Server.Writable || !d.Server.Up):
		return fmt.Errorf("solevip is demoting this server, because %s is the primary", d.Primary)
	}
	return nil
}

// hasCopy reports whether this server follows the writer with a trusted copy, or is its partner. A
// partner's data are never replaced for a lost connection: they may be the only ones with every write.
func (i Init) hasCopy(d *api.Database) bool {
	var self api.DatabaseNode
	if n := slices.IndexFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == i.For.Node }); n >= 0 {
		self = d.Nodes[n]
	}
	return !self.Untrusted && (i.follows(d) || self.MayTakeOver || d.Standby == i.For.Node)
}

// follows reports whether this server replicates from the writer.
func (i Init) follows(d *api.Database) bool { return d.Server.LagMS >= 0 }

// afterFollowing returns the status once the daemon has tried to follow the writer. Until then a
// server that has just restarted, or just got its copy, looks like one that needs a copy. One whose
// data are to be kept gets more attempts: its own replication has to bring it the account first.
func (i Init) afterFollowing(ctx context.Context, d *api.Database) *api.Database {
	untried := func() bool {
		failed := d.Server.Errant != "" || d.Server.Failed != "" && (i.Vouch == nil || !d.Server.NotSetUp)
		return d.Primary != "" && d.Primary != i.For.Node && d.DetachedBy == "" && !i.hasCopy(d) && !i.follows(d) && !failed
	}
	if !untried() {
		return d
	}
	within := followWithin // if it takes longer, the plan has a copy, and says so
	if i.Vouch != nil {
		within = retryWithin
	}
	_ = i.Runner.watch(ctx, "  ", waiting("", within, func(ctx context.Context) error {
		_, g, err := i.status(ctx)
		if err != nil {
			return err
		}
		if d = g.Database; untried() {
			return errors.New("checking whether this server can replicate from " + d.Primary)
		}
		return nil
	}))
	return d
}
