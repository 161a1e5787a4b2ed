package dbinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// record is the step that tells the ledger who has the data. From then on the server must start
// closed, so earlier steps are taken back only when the ledger is seen without the record.
func (i Init) record() database.Step {
	self := i.For.Node
	request := api.AcceptLossRequest{Group: i.For.Group, To: self, First: true, Operator: i.Operator, Reason: "db init"}
	text := fmt.Sprintf("record %s as the primary of %s; from then on solevip promotes and demotes its server; "+
		"writable servers on other members become read-only and disconnect their clients; commits are asynchronous until a standby is set up", self, i.For.Group)
	step := waiting(text, readyWithin, func(ctx context.Context) error {
		switch _, g, err := i.status(ctx); {
		case err != nil:
			return err
		case g.Database.Primary == self: // an earlier attempt got through, and its answer was lost
			return nil
		case g.Database.Primary != "":
			return final{fmt.Errorf("%s has been recorded as the primary in the meantime", g.Database.Primary)}
		}
		return i.Daemon.AcceptLoss(ctx, request)
	})
	step.Settles = true
	step.Undo = func(ctx context.Context) error {
		sleep.For(ctx, grace) // a proposal may still be on its way
		switch s, g, err := i.status(ctx); {
		case err != nil || !s.Quorum:
			return fmt.Errorf("%w, because the ledger may already have recorded the primary", errKeep)
		case g.Database.Primary != "":
			return fmt.Errorf("%w, because the ledger has recorded %s as the primary", errKeep, g.Database.Primary)
		}
		return nil
	}
	return step
}

// held is the step that waits until clients can write through the group's addresses.
func (i Init) held() database.Step {
	step := waiting(fmt.Sprintf("wait until %s is up, and the primary accepts writes", i.For.Group), heldWithin, func(ctx context.Context) error {
		_, g, err := i.status(ctx)
		if err != nil {
			return err
		}
		return unheld(g, i.For.Node)
	})
	wait := step.Do
	step.Do = func(ctx context.Context) error {
		if err := wait(ctx); err != nil {
			return hint.With(err, "this node is set up, and solevip keeps trying; see solevip status and solevip db status")
		}
		return nil
	}
	return step
}

// awaitStandby keeps the operator's next status from saying that no failover is possible yet. A
// replica that needs longer to catch up is set up all the same.
func (i Init) awaitStandby(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()
	for {
		_, g, err := i.status(ctx)
		onItsWay := g.Verdict.Passing || g.Verdict.Cause.Code == problem.NoStandby
		if err != nil || !onItsWay || !sleep.For(ctx, askEvery) {
			return
		}
	}
}

// unheld says why nobody can write through a group's addresses.
func unheld(g api.Group, self string) error {
	d := g.Database
	switch {
	case !g.Held || g.Holder != d.Primary:
		return errors.New("the group isn't up on the primary: " + cmp.Or(g.Blocked, d.Server.Failed, g.Reason))
	case d.Unopened: // the group may have been held since before it had a database
		return errors.New("solevip has not promoted the server yet: " + cmp.Or(d.Server.Failed, g.Reason))
	case d.Primary == self && !d.Server.Writable:
		return errors.New("the server isn't writable: " + cmp.Or(d.Server.Failed, d.Server.Doing))
	}
	return nil
}

// replace is the step that has the daemon fetch a copy.
func (i Init) replace(plan Plan) database.Step {
	by := "a base backup from " + plan.Primary
	if i.Backup != "" {
		by = fmt.Sprintf("the backup that %s restores, which then catches up with %s", i.Backup, plan.Primary)
	}
	return database.Step{
		Text:   fmt.Sprintf("replace the data of this server with %s; unless the server is empty, its old data is kept beside the data directory", by),
		Within: endless,
		Do: func(ctx context.Context) error {
			_, err := Rebuild(ctx, i.Daemon, api.RebuildRequest{Group: i.For.Group, FromPrimary: i.Backup == ""}, i.Runner.Talk)
			return err
		},
	}
}

// checkRestarts has a restart fail if the server needs another one after it. Otherwise each run
// would restart the server in vain, and report success.
func (i Init) checkRestarts(steps []database.Step, p database.Plan) {
	for n, s := range steps {
		if !s.Whole {
			continue
		}
		steps[n].Do = func(ctx context.Context) error {
			if err := s.Do(ctx); err != nil {
				return err
			}
			// Only an answer proves that the restart was in vain.
			if left, _ := i.Server.Setup(ctx, p); slices.ContainsFunc(left, func(s database.Step) bool { return s.Whole }) {
				return hint.With(errors.New("the server was restarted, and doesn't have all of this step's settings"),
					"a later configuration file of the server, or its command line, overrides the settings; remove them there, and run the command again")
			}
			return nil
		}
	}
}
