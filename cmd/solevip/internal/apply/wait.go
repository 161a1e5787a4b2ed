package apply

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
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
// verdict can outlive a fault by that long. It waits longer than the limit for a group that is on its
// way up, as during the start of a service.
func (r *rollout) awaitRecovery(ctx context.Context, limit time.Duration, before health, changed func() error) error {
	var goodSince time.Time
	began, wasDown, last := time.Now(), false, errors.New("the node was not watched for long enough")
	return r.await(ctx, longestStart, func() error {
		now := r.assess()
		worse := slices.DeleteFunc(now.worseThan(before, r.dir.Config), r.mustWaitForAll)
		err := changed()
		if _, final := errors.AsType[lasting](err); final {
			return err
		}
		isDown := slices.ContainsFunc(worse, func(f fault) bool { return f.outage && !f.passing })
		underWay := err == nil && slices.ContainsFunc(worse, func(f fault) bool { return f.outage }) &&
			!slices.ContainsFunc(worse, func(f fault) bool { return !f.passing })
		if len(worse) > 0 {
			err = errors.New(describe(worse))
		}
		if isDown && wasDown || err != nil && !underWay && time.Since(began) > limit {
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

// mustWaitForAll reports whether a fault may last until every node has the new file: any of a new
// group, and the failover of a group whose protection changes.
func (r *rollout) mustWaitForAll(f fault) bool {
	g, isOfGroup := r.dir.Config.Group(f.group)
	return isOfGroup && slices.ContainsFunc(r.surveyed, func(s api.Status) bool {
		i := slices.IndexFunc(s.Groups, func(before api.Group) bool { return before.Name == g.Name })
		return i < 0 || f.area == areaFailover && s.Groups[i].Protection != string(g.Protection)
	})
}
