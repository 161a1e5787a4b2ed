package daemon

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// inheritance returns what a former process of this boot left up, if its lease still runs. That
// process is gone, because this one has the state directory's lock. An unreadable file means no
// inheritance. That is safe: the addresses are swept, and the group is released.
func (o *Options) inheritance(now time.Duration, g Group, log *slog.Logger) *claim.Inheritance {
	if o.RunDir == "" {
		return nil
	}
	f, err := rundir.ReadGroup(o.RunDir, g.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		log.Warn("could not read the previous daemon's group file", "group", g.Name, "error", err)
		return nil
	}
	if !f.Keeps(o.Boot, now+o.Margin) {
		return nil
	}
	deadline := time.Duration(f.Clock)
	if g.Protection == arbiter.ProtectVRRP {
		// A vrrp group's deadline is stored only in the kernel; see keepOnly. Assume one beat,
		// because the group gets a new permit at once.
		deadline = now + o.Margin + claim.RenewInterval(o.TTL)
	}
	// A challenger goes by the ttl that this process registers, which may be shorter than the
	// former one.
	return &claim.Inheritance{Epoch: f.Epoch, Deadline: min(deadline, now+o.TTL), Addresses: f.Addresses}
}

// abandoned is the epoch in which a former process of this boot held a group by another ledger, or
// 0. A primary that is replaced without a fence counts with any ledger: nothing else stops its server.
func (o *Options) abandoned(g Group) uint64 {
	if !o.LedgerChanged && g.Database == nil || g.Protection == arbiter.ProtectVRRP {
		return 0
	}
	f, err := rundir.ReadGroup(o.RunDir, g.Name)
	if err != nil || f.Boot != o.Boot || f.Holder != o.Node || !o.LedgerChanged && !f.UnfencedPrimary {
		return 0
	}
	return f.Epoch
}

// leftovers returns the groups that a former process may hold, and that the configuration no longer
// gives to this node. That process belonged to this boot, or to one that this boot answers for.
//
// The ledger sees a single boot that keeps renewing. So no other node could ever take such a group,
// unless this process demotes and releases it. The demote hook is no longer configured, and comes
// from the run directory.
func leftovers(o Options) []Group {
	if o.RunDir == "" || o.Ledger == nil || o.Kernel == nil {
		return nil
	}
	given := map[string]bool{}
	for _, g := range o.Groups {
		given[g.Name] = g.Member
	}
	var out []Group
	for _, f := range rundir.Groups(o.RunDir) {
		if f.Left == nil || f.Boot != o.Boot && !o.answersFor(f.Boot) || given[f.Group] {
			continue
		}
		if h := f.Left.Demote; h.Path != "" {
			if err := h.Check(); err != nil { // a demote that fails would have this node fenced
				o.Log.Warn("can't demote a group that the previous daemon held and that is no longer configured", "group", f.Group, "error", err)
				continue
			}
		}
		out = append(out, Group{Name: f.Group, Protection: f.Left.Protection, Member: true, Demote: f.Left.Demote, Database: o.databaseAt(f.Left.Addresses)})
	}
	return out
}

// leftoverLists returns further groups that this node no longer has: those with nothing to release
// in the ledger, but with items that a former process has started.
func leftoverLists(o *Options, left []Group) (out []Group) {
	if o.Kernel == nil {
		return nil
	}
	for _, name := range rundir.StartedGroups(o.RunDir) {
		has := func(g Group) bool { return g.Name == name && g.Member }
		if slices.ContainsFunc(o.Groups, has) || slices.ContainsFunc(left, has) {
			continue
		}
		if s, _ := rundir.ReadStarted(o.RunDir, name, o.Boot); s != nil && s.HasItems() {
			out = append(out, Group{Name: name, Protection: arbiter.ProtectVRRP, Member: true})
		}
	}
	return out
}

// databaseAt returns the database of the configured group that has any of these addresses, or nil.
func (o Options) databaseAt(addresses string) *Database {
	for _, g := range o.Groups {
		if g.Database != nil && arbiter.Common(addresses, g.unique()) != "" {
			return g.Database
		}
	}
	return nil
}

// addressesOf returns the addresses of the configured group that has this database.
func (o *Options) addressesOf(db *Database) (addresses string) {
	for _, g := range o.Groups {
		if g.Database == db {
			addresses = g.unique()
		}
	}
	return addresses
}

// answersFor reports whether this daemon may take a former one's place: see [arbiter.Succeed].
func (o *Options) answersFor(former arbiter.Boot) bool { return o.Exclusive && o.Boot.Follows(former) }
