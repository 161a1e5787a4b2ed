package apply

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/host/sleep"
)

// lasting is an error that no wait would end.
type lasting struct{ error }

// await reads the statuses until a check passes. After the limit it returns the check's last error.
func (c *cluster) await(ctx context.Context, limit time.Duration, check func() error) error {
	for end := time.Now().Add(limit); ; {
		if err := c.refresh(ctx); err != nil {
			return err
		}
		err := check()
		if _, final := errors.AsType[lasting](err); err == nil || final || time.Now().After(end) {
			return err
		}
		if !sleep.For(ctx, pollEvery) {
			return context.Cause(ctx)
		}
	}
}

// awaitReady waits until the cluster has no fault up to an area.
func (r *rollout) awaitReady(ctx context.Context, needed area) error {
	return r.await(ctx, shortWait+2*r.ttl, func() error {
		now := r.assess()
		if faults := now.upTo(needed); len(faults) > 0 && !r.force {
			return hint.With(errors.New("the cluster can't spare a node: "+describe(faults)),
				"see solevip status on a node, and repair that first, or add --force")
		}
		return nil
	})
}

// awaitRecovery waits until the cluster has been as healthy as before for a whole ttl, because a good
// verdict can outlive a fault by that long. A new group is not judged before all nodes have it.
func (r *rollout) awaitRecovery(ctx context.Context, limit time.Duration, before health, changed func() error) error {
	var goodSince time.Time
	wasDown, last := false, errors.New("the node was not watched for long enough")
	return r.await(ctx, limit+r.ttl, func() error {
		now := r.assess()
		worse := slices.DeleteFunc(now.worseThan(before, r.dir.Config), func(f fault) bool {
			return f.node == "" && f.area > areaQuorum && !before.groups[f.other]
		})
		err := changed()
		if _, final := errors.AsType[lasting](err); final {
			return err
		}
		isDown := slices.ContainsFunc(worse, func(f fault) bool { return f.lasting })
		if len(worse) > 0 {
			err = errors.New(describe(worse))
		}
		if isDown && wasDown { // each further second is an outage
			return lasting{err}
		}
		switch wasDown = isDown; {
		case err != nil:
			goodSince, last = time.Time{}, err
		case goodSince.IsZero():
			goodSince = time.Now()
		case time.Since(goodSince) >= r.ttl:
			return nil
		}
		return last
	})
}
