package arbiter

import "fmt"

// Open says that the holder's server is about to accept writes. It is proposed when everything that the
// server ever received is applied, and nothing is written before it is agreed. From then on the writer is
// alone: what it acknowledges, nobody else need have.
type Open struct {
	Group string `json:"group"`
	Boot  Boot   `json:"boot"`
	Epoch uint64 `json:"epoch"`
	// Life is that in which the server applied everything. It may have restarted since the take.
	Life string `json:"life"`
	// Position is the end of the server's log.
	Position string `json:"position,omitempty"`
	At       int64  `json:"at,omitempty"`
	// Seen is [Data.Serial] when it was proposed, from version 4 on. One that was under way for long
	// drops no partner of a later pairing.
	Seen uint64 `json:"seen,omitempty"`
}

// withOpenSeen is the version that brought [Open.Seen].
const withOpenSeen = 4

// Quoting returns the command with the serial of a record, if all nodes can read that.
func (c Open) Quoting(r Record) Open {
	if r.AtLeast(withOpenSeen) {
		c.Seen = r.Groups[c.Group].Data.Serial
	}
	return c
}

// Pair says that the partner has every write that was acknowledged, and that none is from now on which it doesn't
// have: the writer's server waits for it already. That ends when the writer goes on alone, so a pair that was under way
// for long must not come after that: it is stale when anything changed since Seen.
type Pair struct {
	Group   string `json:"group"`
	Boot    Boot   `json:"boot"`
	Epoch   uint64 `json:"epoch"`
	Partner string `json:"partner"`
	Life    string `json:"life"` // as the partner told last
	Seen    uint64 `json:"seen"` // [Data.Serial] when the server began to wait
}

// Alone says that the writer goes on without a partner. Its server waits until this is agreed. It and the partner's
// [Take] exclude each other.
type Alone struct {
	Group string `json:"group"`
	Boot  Boot   `json:"boot"`
	Epoch uint64 `json:"epoch"`
	// Gap says that the writer has committed what isn't in its log, so no other copy is trusted any more.
	Gap bool `json:"gap,omitempty"`
	// Seen is [Data.Serial] when it was proposed, from version 3 on. One that was under way for long
	// drops no partner of a later pairing.
	Seen uint64 `json:"seen,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Open) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c Pair) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c Alone) Actor() string { return c.Boot.Node }

func (c Open) String() string {
	return fmt.Sprintf("promote the database of %s on %v epoch %d run %s", c.Group, c.Boot, c.Epoch, c.Life)
}

func (c Pair) String() string {
	return fmt.Sprintf("set the synchronous standby of %s on %v epoch %d to %s run %s", c.Group, c.Boot, c.Epoch, c.Partner, c.Life)
}

func (c Alone) String() string {
	return fmt.Sprintf("the database of %s on %v epoch %d continues without a synchronous standby", c.Group, c.Boot, c.Epoch)
}

func (c Open) apply(r Record) (Record, error) {
	g, err := holds(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	d := g.Data
	switch {
	case checkLife(c.Life) != nil:
		return r, checkLife(c.Life)
	case len(c.Position) > maxPosition:
		return r, refuse(Unacceptable, "%d bytes are too many for a position", len(c.Position))
	case d.IsDetached():
		return r, refuse(Unacceptable, "%v", d.errDetached())
	case !g.Suspect.IsZero():
		return r, refuse(Unacceptable, "%v may still write to the database of %s", g.Suspect, c.Group)
	case g.Protection != ProtectFence && !r.KnowsUnfenced():
		return r, refuse(Unacceptable, "%s is held under protection %s, and a database needs %s", c.Group, g.Protection, ProtectFence)
	case c.Seen != 0 && d.Epoch == c.Epoch && d.Partner != "" && d.Serial > c.Seen+1: // one change may be a [Pair] whose answer was lost
		return r, refuse(Stale, "%s became the synchronous standby of %s after this was proposed (%d, now %d)", d.Partner, c.Group, c.Seen, d.Serial)
	}
	if err := g.writable(c.Group, c.Boot, c.Life); err != nil {
		return r, err
	}
	switch {
	case d.Writer != c.Boot.Node:
		if d.Clean && r.KnowsUnfenced() {
			d.Earlier, d.EarlierPosition = d.Former, d.Position
		}
		if r.AtLeast(withPromotions) {
			d = d.withPromotion(Promotion{Previous: d.Writer, Position: c.Position})
		}
		d.Writer, d.Former, d.Clean, d.Position = c.Boot.Node, d.Writer, true, c.Position
	case d.Former == "" || d.Epoch == 0:
		d.Position = c.Position
	default:
		// The former writer wasn't back yet: what it has is still compared with where the two logs parted.
	}
	d.Epoch, d.Partner, d.Life, d.At, d.Serial = c.Epoch, "", "", c.At, g.Data.Serial+1
	d.Unfenced = Boot{}
	g.Data = d
	return r.withGroup(c.Group, g), nil
}

// writes refuses a boot that did not open the database of a group in this epoch.
func writes(r Record, b Boot, group string, epoch uint64) (Group, error) {
	g, err := holds(r, b, group, epoch)
	if err == nil && !g.Writes() {
		err = refuse(NotYours, "%v did not promote the database of %s at epoch %d", b, group, epoch)
	}
	return g, err
}

func (c Pair) apply(r Record) (Record, error) {
	g, err := writes(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	n := r.Nodes[c.Partner]
	told, _ := n.Server(c.Group)
	switch {
	case g.Data.Serial == c.Seen+1 && g.Data.Partner == c.Partner && g.Data.Life == c.Life:
		return r, nil // it was agreed before, and the answer was lost
	case g.Data.Serial != c.Seen:
		return r, refuse(Stale, "the database record of %s changed since it was read (%d, now %d)", c.Group, c.Seen, g.Data.Serial)
	case checkLife(c.Life) != nil:
		return r, checkLife(c.Life)
	case g.Data.IsDetached() || g.Data.IsOrdinary(c.Partner):
		return r, refuse(Unacceptable, "the database server on %s is detached", c.Partner)
	case c.Partner == c.Boot.Node:
		return r, refuse(Unacceptable, "%s can't be its own synchronous standby", c.Partner)
	case n.Boot.IsZero() || n.Fenced:
		return r, refuse(Unacceptable, "%s is not a running node of this cluster", c.Partner)
	case told.Life != c.Life:
		return r, refuse(Stale, "the database server on %s has the run id %q, not %q", c.Partner, told.Life, c.Life)
	case !g.Data.Trusts(c.Partner, told.Copy):
		return r, refuse(Incomplete, "the data of %s on %s is not known to be complete", c.Group, c.Partner)
	}
	g.Data.Partner, g.Data.Life = c.Partner, c.Life
	g.Data.Serial++
	if g.Data.Earlier == c.Partner {
		g.Data.Earlier, g.Data.EarlierPosition = "", ""
	}
	if g.Data.Former == c.Partner { // it is complete: what it may have too much from now on is not from then
		g.Data.Former, g.Data.Clean = "", false
	}
	return r.withGroup(c.Group, g), nil
}

func (c Alone) apply(r Record) (Record, error) {
	g, err := writes(r, c.Boot, c.Group, c.Epoch)
	if err != nil {
		return r, err
	}
	// One change may be a [Pair] whose answer was lost, and which this is meant to undo.
	if !c.Gap && c.Seen != 0 && g.Data.Partner != "" && g.Data.Serial > c.Seen+1 {
		return r, refuse(Stale, "%s became the synchronous standby of %s after this was proposed (%d, now %d)", g.Data.Partner, c.Group, c.Seen, g.Data.Serial)
	}
	if c.Gap {
		g.Data.Copies = g.Data.onlyOf(c.Boot.Node)
		g.Data.Distrusts++
		g.Data.Promotions = "" // no copy that is trusted from now on is older
	}
	g.Data.Partner, g.Data.Life = "", ""
	g.Data.Serial++
	return r.withGroup(c.Group, g), nil
}
