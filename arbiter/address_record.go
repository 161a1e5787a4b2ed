package arbiter

import "slices"

// What must be unique is an address, not a group's name. So from version 2 on the ledger knows with
// which addresses each group was taken, and no address is ever in two groups. A node may have an
// address up only as the holder, or the suspect, of the one group that the address is in.

// withAddresses is the version of the ledger that brought the addresses.
const withAddresses = 2

// KnowsAddresses reports whether holders record the addresses that they have.
func (r Record) KnowsAddresses() bool { return r.AtLeast(withAddresses) }

// Idle reports whether no node can have the group's addresses up.
func (g Group) Idle() bool { return g.Holder.IsZero() && g.Suspect.IsZero() }

// HasAddresses reports whether a group has all of these addresses already. Then no other group has
// any of them, and none need be looked at.
func (r Record) HasAddresses(group, addresses string) bool {
	has := r.Groups[group].Addresses
	return addresses != "" && has != "" && includes(has, addresses)
}

// InUse names the first other group that is not idle and has some of these addresses, and which.
func (r Record) InUse(group, addresses string) (other, which string) {
	near := near(addresses)
	for name, o := range r.Groups {
		if name == group || o.Idle() || other != "" && name > other || !near(o.Addresses) {
			continue
		}
		if some := Common(addresses, o.Addresses); some != "" {
			other, which = name, some
		}
	}
	return other, which
}

// Available is the part of these addresses that a group can have now: what it has already, and what
// no node can have up in another group. From is the name that the ledger has for the group, or "".
func (r Record) Available(group, from, addresses string) string {
	g := r.Groups[group]
	has := g.Addresses
	if from != "" {
		has = union(has, r.Groups[from].Addresses)
	}
	if includes(has, addresses) {
		return addresses
	}
	// One that was taken before version 2 goes by its name, or two of them would wait for each
	// other.
	byName := !g.Idle() && g.Addresses == ""
	if !byName && len(r.Unrecorded(group, from)) > 0 {
		return Common(addresses, has)
	}
	near := near(addresses)
	for name, o := range r.Groups {
		if name != group && name != from && !o.Idle() && near(o.Addresses) {
			addresses = Without(addresses, o.Addresses)
		}
	}
	return addresses
}

// unavailable says why a group can't have all of these addresses now, and is nil when it can.
func (r Record) unavailable(group, from, addresses string) error {
	lacks := Without(addresses, r.Available(group, from, addresses))
	if lacks == "" {
		return nil
	}
	if other, which := r.InUse(group, lacks); which != "" && other != from {
		return refuse(Elsewhere, "%s is in group %s, %s", which, other, r.Groups[other].inUse())
	}
	other := r.Unrecorded(group, from)[0]
	return refuse(Elsewhere, "the ledger doesn't know the VIPs of %s yet, %s", other, r.Groups[other].inUse())
}

// NameOf is the name by which the ledger knows a group: another than its own while some node may
// have one of its addresses up under a name that the file doesn't have any more. Others are the
// names of the file's other groups.
func (r Record) NameOf(group, addresses string, others []string) string {
	if r.Groups[group].Idle() && !r.HasAddresses(group, addresses) {
		if other, _ := r.InUse(group, addresses); other != "" && !slices.Contains(others, other) {
			return other
		}
	}
	return group
}

// Unrecorded names the groups, but for some, that a node may have up with addresses that the ledger
// doesn't know: they were taken before version 2, and their holders have recorded nothing since.
func (r Record) Unrecorded(but ...string) []string {
	var out []string
	for name, g := range r.Groups {
		if !g.Idle() && g.Addresses == "" && !slices.Contains(but, name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// LastHeld is what the ledger knows of the idle group that had any of these addresses last. Where
// none had, it is the group itself.
func (r Record) LastHeld(group, addresses string) Group {
	last, from := r.Groups[group], ""
	if r.HasAddresses(group, addresses) {
		return last
	}
	near := near(addresses)
	for name, o := range r.Groups {
		newer := from == "" || o.Epoch > last.Epoch || o.Epoch == last.Epoch && name < from
		if o.Idle() && newer && near(o.Addresses) && Common(o.Addresses, addresses) != "" {
			last, from = o, name
		}
	}
	return last
}

// continued returns the record in which a group goes on where the one ended that had these addresses
// last. Its epochs go on, because a script or a storage that has seen one refuses whatever is older.
// And hooks hear of the node that was there before, and why that is over.
func (r Record) continued(group, addresses string) Record {
	g, last := r.Groups[group], r.LastHeld(group, addresses)
	if g.Idle() {
		g.Previous, g.Evidence, g.Why, g.MovedTo, g.Fault = last.Previous, last.Evidence, last.Why, last.MovedTo, last.Fault
		g.Failback = last.Failback
	}
	if g.Epoch == 0 {
		g.Epoch = r.unplaced()
	}
	g.Epoch = max(g.Epoch, last.Epoch)
	return r.withGroup(group, g)
}

// unplaced is the newest epoch of groups that were held and have no addresses. In version 1 any
// address may have been theirs, so a name that is new to the ledger begins after it.
func (r Record) unplaced() (epoch uint64) {
	for _, o := range r.Groups {
		if o.Addresses == "" && o.Previous != "" {
			epoch = max(epoch, o.Epoch)
		}
	}
	return epoch
}

// moved returns the record in which no other group has these addresses. None of those that do may
// be in use.
func (r Record) moved(group, addresses string) Record {
	near := near(addresses)
	for name, o := range r.Groups {
		if name == group || !near(o.Addresses) {
			continue
		}
		if rest := Without(o.Addresses, addresses); rest != o.Addresses {
			o.Addresses = rest
			r = r.withGroup(name, o)
		}
	}
	return r
}

// renamed returns the record in which an idle group has all that is known of another one: its
// holder, its suspect, and what was demanded. Epochs go on after those of both.
func (r Record) renamed(from, to string) Record {
	was, is := r.Groups[from], r.Groups[to]
	r = r.withGroup(from, Group{Epoch: was.Epoch})
	was.Epoch = max(was.Epoch, is.Epoch)
	if !was.Data.Known() {
		was.Data = is.Data
	}
	return r.withGroup(to, was)
}
