package arbiter

import "fmt"

// SetPrimary records that the holder's server is about to accept writes. The holder proposes it
// once the server has applied everything that it received, and allows no write before it is agreed.
// From then on the primary has no standby, so no other node need have the writes that it
// acknowledges.
type SetPrimary struct {
	Group string `json:"group"`
	Boot  Boot   `json:"boot"`
	Epoch uint64 `json:"epoch"`
	// RunID is the server's run ID when it had applied everything. It may have restarted since the
	// [Take].
	RunID string `json:"life"`
	// Position is the end of the server's log.
	Position string `json:"position,omitempty"`
	At       int64  `json:"at,omitempty"`
	// Seen is [Data.Serial] when the command was proposed, from version 4 on. It keeps a delayed
	// command from dropping a standby that was added later.
	Seen uint64 `json:"seen,omitempty"`
}

// withSetPrimarySeen is the ledger version that added [SetPrimary.Seen].
const withSetPrimarySeen = 4

// Quoting returns the command with the serial of a record, if all nodes can read that.
func (c SetPrimary) Quoting(r Record) SetPrimary {
	if r.AtLeast(withSetPrimarySeen) {
		c.Seen = r.Groups[c.Group].Data.Serial
	}
	return c
}

// AddStandby records that the standby has every acknowledged write, and will have all later ones,
// because the primary's server already waits for it. That wait ends when the primary drops its
// standby, and a delayed AddStandby must not be applied after that. So it is stale if anything has
// changed since Seen.
type AddStandby struct {
	Group   string `json:"group"`
	Boot    Boot   `json:"boot"`
	Epoch   uint64 `json:"epoch"`
	Standby string `json:"partner"`
	RunID   string `json:"life"` // as the standby last reported it
	Seen    uint64 `json:"seen"` // [Data.Serial] when the server began to wait
}

// DropStandby records that the primary goes on without a standby. The primary's server keeps
// waiting for the standby until this is agreed. Of this command and the standby's [Take], the
// ledger accepts only one.
type DropStandby struct {
	Group string `json:"group"`
	Boot  Boot   `json:"boot"`
	Epoch uint64 `json:"epoch"`
	// Gap says that the primary has committed transactions that are not in its log, so no other
	// copy is trusted any more.
	Gap bool `json:"gap,omitempty"`
	// Seen is [Data.Serial] when the command was proposed, from version 3 on. It keeps a delayed
	// command from dropping a standby that was added later.
	Seen uint64 `json:"seen,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c SetPrimary) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c AddStandby) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c DropStandby) Actor() string { return c.Boot.Node }

func (c SetPrimary) String() string {
	return fmt.Sprintf("promote the database of %s on %v epoch %d run %s", c.Group, c.Boot, c.Epoch, c.RunID)
}

func (c AddStandby) String() string {
	return fmt.Sprintf("set the synchronous standby of %s on %v epoch %d to %s run %s", c.Group, c.Boot, c.Epoch, c.Standby, c.RunID)
}

func (c DropStandby) String() string {
	return fmt.Sprintf("the database of %s on %v epoch %d continues without a synchronous standby", c.Group, c.Boot, c.Epoch)
}

func (c SetPrimary) apply(r Record) (Record, error) {
	g, err := holds(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	d := g.Data
	switch {
	case checkRunID(c.RunID) != nil:
		return r, checkRunID(c.RunID)
	case len(c.Position) > maxPosition:
		return r, refuse(Unacceptable, "%d bytes are too many for a position", len(c.Position))
	case d.IsDetached():
		return r, refuse(Unacceptable, "%v", d.errDetached())
	case !g.Suspect.IsZero():
		return r, refuse(Unacceptable, "%v may still write to the database of %s", g.Suspect, c.Group)
	case g.Protection != ProtectFence && !r.KnowsUnfenced():
		return r, refuse(Unacceptable, "%s is held under protection %s, and a database needs %s", c.Group, g.Protection, ProtectFence)
	// One change may be an [AddStandby] whose answer was lost.
	case c.Seen != 0 && d.Epoch == c.Epoch && d.Standby != "" && d.Serial > c.Seen+1:
		return r, refuse(Stale, "%s became the synchronous standby of %s after this was proposed (%d, now %d)", d.Standby, c.Group, c.Seen, d.Serial)
	}
	if err := g.writable(c.Group, c.Boot, c.RunID); err != nil {
		return r, err
	}
	switch {
	case d.Primary != c.Boot.Node:
		if d.Clean && r.KnowsUnfenced() {
			d.Earlier, d.EarlierPosition = d.Former, d.Position
		}
		if r.AtLeast(withPromotions) {
			d = d.withPromotion(Promotion{Previous: d.Primary, Position: c.Position})
		}
		d.Primary, d.Former, d.Clean, d.Position = c.Boot.Node, d.Primary, true, c.Position
	case d.Former == "" || d.Epoch == 0:
		d.Position = c.Position
	default:
		// The former primary is not back yet. Its data are still compared with the position at
		// which the two logs parted.
	}
	d.Epoch, d.Standby, d.RunID, d.At, d.Serial = c.Epoch, "", "", c.At, g.Data.Serial+1
	d.Unfenced = Boot{}
	g.Data = d
	return r.withGroup(c.Group, g), nil
}

// writes refuses a boot that did not promote the database of a group in this epoch.
func writes(r Record, b Boot, group string, epoch uint64) (Group, error) {
	g, err := holds(r, b, group, epoch)
	if err == nil && !g.Writes() {
		err = refuse(NotYours, "%v did not promote the database of %s at epoch %d", b, group, epoch)
	}
	return g, err
}

func (c AddStandby) apply(r Record) (Record, error) {
	g, err := writes(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	n := r.Nodes[c.Standby]
	told, _ := n.Server(c.Group)
	switch {
	case g.Data.Serial == c.Seen+1 && g.Data.Standby == c.Standby && g.Data.RunID == c.RunID:
		return r, nil // it was agreed before, and the answer was lost
	case g.Data.Serial != c.Seen:
		return r, refuse(Stale, "the database record of %s changed since it was read (%d, now %d)", c.Group, c.Seen, g.Data.Serial)
	case checkRunID(c.RunID) != nil:
		return r, checkRunID(c.RunID)
	case g.Data.IsDetached() || g.Data.IsOrdinary(c.Standby):
		return r, refuse(Unacceptable, "the database server on %s is detached", c.Standby)
	case c.Standby == c.Boot.Node:
		return r, refuse(Unacceptable, "%s can't be its own synchronous standby", c.Standby)
	case n.Boot.IsZero() || n.Fenced:
		return r, refuse(Unacceptable, "%s is not a running node of this cluster", c.Standby)
	case told.RunID != c.RunID:
		return r, refuse(Stale, "the database server on %s has the run id %q, not %q", c.Standby, told.RunID, c.RunID)
	case !g.Data.Trusts(c.Standby, told.Copy):
		return r, refuse(Incomplete, "the data of %s on %s is not known to be complete", c.Group, c.Standby)
	}
	g.Data.Standby, g.Data.RunID = c.Standby, c.RunID
	g.Data.Serial++
	if g.Data.Earlier == c.Standby {
		g.Data.Earlier, g.Data.EarlierPosition = "", ""
	}
	if g.Data.Former == c.Standby { // it is complete: what it may have too much from now on is not from then
		g.Data.Former, g.Data.Clean = "", false
	}
	return r.withGroup(c.Group, g), nil
}

func (c DropStandby) apply(r Record) (Record, error) {
	g, err := writes(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	// One change may be an [AddStandby] whose answer was lost, and which this is meant to undo.
	if !c.Gap && c.Seen != 0 && g.Data.Standby != "" && g.Data.Serial > c.Seen+1 {
		return r, refuse(Stale, "%s became the synchronous standby of %s after this was proposed (%d, now %d)", g.Data.Standby, c.Group, c.Seen, g.Data.Serial)
	}
	if c.Gap {
		g.Data.Copies = g.Data.onlyOf(c.Boot.Node)
		g.Data.Distrusts++
		g.Data.Promotions = "" // no copy that is trusted from now on is older
	}
	g.Data.Standby, g.Data.RunID = "", ""
	g.Data.Serial++
	return r.withGroup(c.Group, g), nil
}
