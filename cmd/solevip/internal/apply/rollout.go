package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// shortWait is how long a reloaded node may be worse, beyond two ttls. It has a way back.
	shortWait = 20 * time.Second
	// longWait is for steps that have none.
	longWait = 2 * time.Minute
	// longestStart is for a group that is on its way, such as one whose service is starting.
	longestStart = 10 * time.Minute
)

// rollout takes the steps of a plan.
type rollout struct {
	*plan
	out      io.Writer
	expected []*node      // to be running
	absent   []string     // the names of the nodes that are missing on purpose
	surveyed []api.Status // before the first step
}

func (r *rollout) say(format string, args ...any) {
	fmt.Fprintln(r.out, printable.Lines(fmt.Sprintf(format, args...)))
}

func (r *rollout) assess() health { return assess(r.expected, r.absent) }

func (r *rollout) run(ctx context.Context) error {
	r.expected, r.absent = filter(r.nodes, (*node).isRunning), []string{r.remove}
	for _, n := range r.join {
		r.absent = append(r.absent, n.name)
	}
	r.absent = slices.DeleteFunc(r.absent, func(name string) bool { return name == "" })
	r.surveyed = r.statuses()
	before := r.assess()
	if err := r.recordUnchanged(ctx); err != nil {
		return err
	}
	// Failsafe mode needs every listed member, so a new one must start soon after the others know it.
	if err := inParallel(slices.Concat(r.start, r.join), func(n *node) error { return n.install(ctx) }); err != nil {
		return err
	}
	if err := r.startNodes(ctx, r.start); err != nil {
		return err
	}
	if err := r.inTurn(r.upgrade, func(n *node) error { return r.upgradeNode(ctx, n) }); err != nil {
		return err
	}
	if r.removes {
		if err := r.removeNode(ctx); err != nil {
			return err
		}
	}
	if err := r.reloadNodes(ctx); err != nil {
		return err
	}
	if err := r.startNodes(ctx, r.join); err != nil {
		return err
	}
	return r.finish(ctx, before)
}

// inTurn chooses each next node by the latest statuses, because groups may move meanwhile.
func (r *rollout) inTurn(nodes []*node, change func(*node) error) error {
	for left := nodes; len(left) > 0; left = left[1:] {
		left = r.inOrder(left)
		if err := change(left[0]); err != nil {
			return err
		}
	}
	return nil
}

// recordUnchanged writes the record on the nodes that have the right files already.
func (r *rollout) recordUnchanged(ctx context.Context) error {
	changing := slices.Concat(r.start, r.reload, r.join)
	unchanged := filter(r.expected, func(n *node) bool { return !slices.Contains(changing, n) })
	return inParallel(unchanged, func(n *node) error { return r.placeForGood(ctx, n) })
}

func (r *rollout) placeForGood(ctx context.Context, n *node) (err error) {
	if len(r.staged[n]) > 0 {
		_, err = n.run(ctx, r.staged[n].place(time.Now())) // with an empty undo
	}
	return err
}

// startNodes returns when the nodes have a quorum and their votes.
func (r *rollout) startNodes(ctx context.Context, nodes []*node) error {
	if len(nodes) == 0 {
		return nil
	}
	for _, n := range nodes {
		r.say("%s: starting", n.name)
		if err := r.placeForGood(ctx, n); err != nil {
			return err
		}
		if err := n.start(ctx); err != nil {
			return err
		}
		r.expected = append(r.expected, n)
		r.absent = slices.DeleteFunc(r.absent, func(name string) bool { return name == n.name })
	}
	return r.await(ctx, longWait, func() error {
		h := assess(nodes, nil)
		own := func(f fault) bool { return f.what == "daemon" || f.what == "quorum" && len(r.reload) == 0 }
		if i := slices.IndexFunc(h.faults, own); i >= 0 {
			return hint.With(errors.New("the daemons are started, but "+h.faults[i].text),
				fmt.Sprintf("open TCP port %d between the nodes, and see solevip doctor on %s",
					r.dir.Config.Cluster.Port, h.faults[i].node))
		}
		return nil
	})
}

func (r *rollout) upgradeNode(ctx context.Context, n *node) error {
	// A bad release must stop at the first node, also when apply is repeated.
	if err := r.awaitReady(ctx, areaFailover); err != nil {
		return err
	}
	before := r.assess()
	r.say("%s: upgrading", n.name)
	if err := n.install(ctx); err != nil {
		return err
	}
	err := r.await(ctx, reloadGap, func() error { return requireVersion(n) })
	if err != nil { // the package doesn't fail if its reload is refused, and this one says why
		err = n.command(ctx, problem.Solevip("reload", "--yes"))
	}
	if err == nil {
		err = r.awaitRecovery(ctx, longWait, before, func() error { return requireVersion(n) })
	}
	if err != nil {
		return hint.With(fmt.Errorf("%s has the new package, but: %w", n.name, err),
			"no further node was changed; see solevip doctor on "+n.name)
	}
	return nil
}

func requireVersion(n *node) error {
	if !n.isRunning() || n.status.Version != n.offer.version {
		return fmt.Errorf("%s is not running %s", n.name, n.offer.version)
	}
	return nil
}

// reloadNodes gives all nodes their new files, or none.
func (r *rollout) reloadNodes(ctx context.Context) error {
	var changed []*node
	err := r.inTurn(r.reload, func(n *node) error {
		// A reload can be undone, and may be the repair. It needs only a quorum that can spare the node.
		if err := r.awaitReady(ctx, areaQuorum); err != nil {
			return err
		}
		changed = append(changed, n)
		return r.reloadNode(ctx, n)
	})
	if err == nil || len(changed) == 0 || ctx.Err() != nil {
		return err
	}
	for i, n := range slices.Backward(changed) {
		// A node's reload needs the vote of the one before, so the way back ends at an obstacle.
		left, obstacle := changed[:i+1], r.restoreNode(ctx, n)
		if obstacle == nil && i > 0 {
			left, obstacle = changed[:i], r.awaitReady(ctx, areaQuorum)
		}
		if obstacle != nil {
			return hint.With(fmt.Errorf("%w\nThe new files may still be in force on %s: %v",
				err, listNames(left), obstacle),
				"see solevip doctor on "+n.name+", correct "+r.dir.Path+", and run apply again")
		}
	}
	return hint.With(err, "all nodes have their previous files again; correct "+r.dir.Path+", and run apply again")
}

// reloadNode leaves the way back armed until the node has proved itself. If apply ends before, the
// node takes it alone. Earlier nodes don't, because reloads at the same time could cost the quorum.
func (r *rollout) reloadNode(ctx context.Context, n *node) error {
	before, staged := r.assess(), r.staged[n]
	r.say("%s: reloading", n.name)
	undo := staged.restore() + "solevip reload --yes\n"
	if _, err := n.run(ctx, staged.place(time.Now()), []byte(undo)...); err != nil {
		return err
	}
	err := n.command(ctx, problem.Solevip("reload", "--yes"))
	if err == nil {
		err = r.awaitRecovery(ctx, shortWait+2*r.ttl, before, func() error { return requireInForce(n) })
	}
	if err != nil {
		return fmt.Errorf("%s got worse with the new files: %w", n.name, err)
	}
	_, err = n.run(ctx, `mv "$scratch/undo" "$scratch/disarmed"`)
	return err
}

func requireInForce(n *node) error {
	switch {
	case !n.isRunning() || !n.status.Configuration.InForce:
		return errors.New("the daemon has not taken up the new files")
	case len(n.status.Configuration.Refused) > 0:
		return lasting{errors.New("the daemon has gone back to its previous configuration: " +
			n.status.Configuration.Refused[0])}
	}
	return nil
}

func (r *rollout) restoreNode(ctx context.Context, n *node) error {
	r.say("%s: putting the previous files back", n.name)
	_, err := n.run(ctx, `cd "$scratch"; [ ! -e undo ] || mv undo disarmed; [ ! -e disarmed ] || sh -e disarmed`)
	return err
}
