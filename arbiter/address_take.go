package arbiter

// placed returns the record in which the addresses of a take are in its group and in no other. That
// is refused while a node may have one of them up under another name.
func (c Take) placed(r Record) (Record, error) {
	if !r.KnowsAddresses() {
		if c.Addresses != "" || c.From != "" {
			return r, refuse(Unacceptable, "recording the VIPs of %s needs version %d of the ledger", c.Group, withAddresses)
		}
		return r, nil
	}
	if err := checkSet(c.Addresses); err != nil {
		return r, err
	}
	if c.From == "" && r.HasAddresses(c.Group, c.Addresses) {
		return r, nil
	}
	if c.From != "" {
		from, g := r.Groups[c.From], r.Groups[c.Group]
		switch {
		case !g.Idle():
			return r, refuse(Stale, "%s is in use, %s", c.Group, g.inUse())
		case c.From == c.Group || from.Idle() || Common(from.Addresses, c.Addresses) == "":
			return r, refuse(Unacceptable, "no node has a VIP of %s up in group %s", c.Group, c.From)
		case from.Data.Known() && g.Data.Known():
			return r, refuse(Unacceptable, "groups %s and %s have different databases", c.From, c.Group)
		}
	}
	if err := r.unavailable(c.Group, c.From, c.Addresses); err != nil {
		return r, err
	}
	if c.From != "" {
		r = r.renamed(c.From, c.Group)
	}
	return r.continued(c.Group, c.Addresses).withDataOf(r.DataIn(c.Group, c.Addresses), c.Group).moved(c.Group, c.Addresses), nil
}
