package arbiter

import "fmt"

// Assign records which addresses a held group has from now on. A holder from before version 2
// records its addresses by it, and so does one whose file was changed while the group was up. An
// address is recorded before it comes up, and left out after it went down.
type Assign struct {
	Group string `json:"group"`
	Boot  Boot   `json:"boot"`
	Epoch uint64 `json:"epoch"`
	// Seen is the boot's own beat. A daemon that was started since has another one, and may have up
	// what its former self had taken down.
	Seen      uint64 `json:"seen"`
	Addresses string `json:"addresses"`
	// Protection and Accept replace those of the [Take], from version 5 on. Without a Protection both stay.
	Protection Protection `json:"protection,omitempty"`
	Accept     Accept     `json:"accept,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Assign) Actor() string { return c.Boot.Node }

func (c Assign) String() string {
	if c.Protection != "" {
		return fmt.Sprintf("assign protection %s to %s by %v epoch %d", c.Protection, c.Group, c.Boot, c.Epoch)
	}
	return fmt.Sprintf("assign %s to %s by %v epoch %d", c.Addresses, c.Group, c.Boot, c.Epoch)
}

func (c Assign) apply(r Record) (Record, error) {
	g, err := holds(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	if err := checkSet(c.Addresses); err != nil {
		return r, err
	}
	if renewals := r.Nodes[c.Boot.Node].Renewals; renewals != c.Seen {
		return r, refuse(Stale, "%v has renewed its lease in the meantime (renewal %d, now %d)", c.Boot, c.Seen, renewals)
	}
	if !g.Suspect.IsZero() && !includes(c.Addresses, g.Addresses) {
		return r, refuse(Unacceptable, "%v may still have %s up", g.Suspect, g.Addresses)
	}
	switch {
	case c.Protection == "":
	case !g.Suspect.IsZero():
		return r, refuse(Unacceptable, "the protection of %s can't change until %v is confirmed stopped", c.Group, g.Suspect)
	case c.Protection != ProtectLease && c.Protection != ProtectFence || !r.complete(c.Accept):
		return r, refuse(Unacceptable, "protection %q with accept %q is not valid", c.Protection, c.Accept)
	default:
		g.Protection, g.Accept = c.Protection, c.Accept
	}
	if err := r.unavailable(c.Group, "", c.Addresses); err != nil {
		return r, err
	}
	if !r.HasAddresses(c.Group, c.Addresses) {
		r = r.withDataOf(r.DataIn(c.Group, c.Addresses), c.Group).moved(c.Group, c.Addresses)
		g.Data = r.Groups[c.Group].Data
	}
	g.Addresses = c.Addresses
	return r.withGroup(c.Group, g), nil
}
