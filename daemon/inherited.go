package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// inheritance is what a former process of the same boot left up, if its lease still runs. It held
// the lock on the state directory, so it is gone. A file that can't be read inherits nothing: then
// the addresses are swept and the group is given back, which is safe.
func (o *Options) inheritance(now time.Duration, g Group, log *slog.Logger) *claim.Inheritance {
	if o.RunDir == "" {
		return nil
	}
	f, err := rundir.ReadGroup(o.RunDir, g.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		log.Warn("group file of the former process not read", "group", g.Name, "error", err)
		return nil
	}
	if !f.Keeps(o.Boot, now+o.Margin) {
		return nil
	}
	deadline := time.Duration(f.Clock)
	if g.Protection == arbiter.ProtectVRRP { // the kernel alone knows until when: see keepOnly. It is told of a new permit at once
		deadline = now + o.Margin + claim.Beat(o.TTL)
	}
	// Who challenges this node will go by the ttl that it registers with, which may be a shorter
	// one now.
	return &claim.Inheritance{Epoch: f.Epoch, Deadline: min(deadline, now+o.TTL), Addresses: f.Addresses}
}

// abandoned is the epoch in which a former process of this boot held a group by another ledger, or 0.
func (o *Options) abandoned(g Group) uint64 {
	if !o.LedgerChanged || g.Protection == arbiter.ProtectVRRP {
		return 0
	}
	f, err := rundir.ReadGroup(o.RunDir, g.Name)
	if err != nil || f.Boot != o.Boot || f.Holder != o.Node {
		return 0
	}
	return f.Epoch
}

// keepOnly ends the inheritance of groups whose addresses the kernel has not up any more. A file
// alone is no proof: its writer may have taken the group down and given it back since.
func (r *roster) keepOnly(kept []string, log *slog.Logger) {
	up := setOf(kept)
	for _, g := range r.groups {
		if g.in() == nil || up[g.o.Name] {
			continue
		}
		log.Info("an earlier process of this boot held it, but the addresses are not up any more", "group", g.o.Name, "epoch", g.in().Epoch)
		g.inheritNothing()
	}
}

// limitInherited has the kernel let go of what an earlier process left up when this one answers for
// it no longer. That may be sooner than it was told: a node that registers with a shorter ttl is
// challenged by that ttl, and this process may die between its registration and its first renewal.
// So it comes before anything is proposed. What can't be limited goes down.
func (r *roster) limitInherited(now time.Duration, k Kernel, log *slog.Logger) error {
	var permits []claim.Permit
	var over []string
	for _, g := range r.groups {
		if g.in() == nil || !g.protected() {
			continue
		}
		if p, may := g.machine.Permit(now); may {
			permits = append(permits, p)
		} else {
			over = append(over, g.o.Name)
		}
	}
	if len(permits) > 0 {
		errorOf := kernelq.ErrorsOf(k.Bind(permits...))
		for _, p := range permits {
			if err := errorOf(p.Group()); err != nil {
				log.Warn("cannot keep the addresses that an earlier process left up", "group", p.Group(), "error", err)
				over = append(over, p.Group())
			}
		}
	}
	if len(over) == 0 {
		return nil
	}
	if err := k.Unbind(over...); err != nil {
		return fmt.Errorf("addresses that an earlier process left up: %w", err)
	}
	for _, name := range over {
		r.byName[name].inheritNothing()
	}
	return nil
}
