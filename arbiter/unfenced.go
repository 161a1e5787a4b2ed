package arbiter

// A database can fail over while its primary still has power. That primary's commits wait for the
// recorded standby. Only a [DropStandby] ends the wait, and the standby's [Take] rules that out. So
// once the standby has stopped replicating, the former primary acknowledges nothing more.

// withUnfenced is the version that brought [StandbyDetached], and databases under [ProtectLease].
const withUnfenced = 5

// KnowsUnfenced reports whether a database can fail over without evidence that its primary has stopped.
func (r Record) KnowsUnfenced() bool { return r.AtLeast(withUnfenced) }

// Unfenced reports whether a group may fail over while its previous holder still has power.
func Unfenced(p Protection, a Accept) bool { return p == ProtectLease || a.Takes(StandbyDetached) }

// StandbyHolds reports whether the suspect is the primary, and the holder its recorded standby.
func (g Group) StandbyHolds() bool {
	return g.Data.Standby != "" && g.Data.Standby == g.Holder.Node && g.Data.Primary == g.Suspect.Node
}

// SuspectMayCommit reports whether the suspect's server could go on acknowledging commits after the
// holder's promotion. It can't if it depends on the holder, or if another node was promoted last.
// After an [AcceptLoss] neither is known.
func (g Group) SuspectMayCommit() bool {
	d := g.Data
	return !g.Suspect.IsZero() && d.Known() && !d.IsDetached() && !g.StandbyHolds() && (d.Epoch == 0 || d.Primary == g.Suspect.Node)
}

// expire frees one group of a suspect whose lease is over. That boot may still run, and hold other groups.
func (c Clear) expire(r Record) (Record, error) {
	g, err := holds(r, c.Boot, c.Group, c.Epoch)
	switch {
	case err != nil:
		return r, err
	case g.Suspect != c.Suspect || g.Suspect.IsZero():
		return r, refuse(Stale, "the previous holder of %s is %v, not %v", c.Group, g.Suspect, c.Suspect)
	case c.Evidence == Expired && g.Protection != ProtectLease:
		return r, refuse(Unacceptable, "%s was held under protection %s, so an expired lease is not enough to take over", c.Group, g.Protection)
	case c.Evidence == StandbyDetached && !g.Accept.Takes(StandbyDetached):
		return r, refuse(Unacceptable, "%s does not accept %s", c.Group, StandbyDetached)
	case c.Evidence == StandbyDetached && !g.StandbyHolds():
		return r, refuse(Unacceptable, "%s is not the synchronous standby of %s in %s", c.Boot.Node, c.Suspect.Node, c.Group)
	case g.SuspectMayCommit(), !r.KnowsUnfenced() && g.Data.Known() && !g.Data.IsDetached():
		return r, refuse(Unacceptable, "%s has a database, which %v may still write to", c.Group, c.Suspect)
	}
	if g.StandbyHolds() {
		g.Data.Unfenced = g.Suspect
	}
	g.Suspect, g.Evidence = Boot{}, c.Evidence
	return r.withGroup(c.Group, g), nil
}

// suspectAgain deals with a primary that was cleared for its standby, which was then not promoted.
// The operator's choice does not cut that primary off, so other evidence is needed.
func (c AcceptLoss) suspectAgain(r Record, g Group, primary Boot) (Group, error) {
	switch n := r.Nodes[primary.Node]; {
	case primary.IsZero() || n.Fenced || n.Boot.Kernel != primary.Kernel:
	case c.To == primary.Node:
		g.Data.Unfenced = primary
	case !g.Suspect.IsZero():
		return g, refuse(Busy, "the database server on %s may still accept writes; if that node is certainly powered off: solevip fence confirm %[1]s", primary.Node)
	default:
		g.Suspect, g.Evidence = primary, ""
	}
	return g, nil
}
