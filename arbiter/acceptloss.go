package arbiter

import "fmt"

// AcceptLoss is an operator's decision that the node To has the authoritative data. It chooses a
// database's first primary, or a new one when the only complete copy is lost. Any further
// transactions on other nodes are given up. With an empty To, the ledger forgets the group's
// database.
//
// It is refused while a primary may accept writes, and a [Take] in between makes it stale. Once it
// is agreed, two commands that may be under way are refused: the [SetPrimary] of a holder that is
// no longer the primary, and the Take of a former standby.
type AcceptLoss struct {
	Node     string `json:"node"` // the node whose daemon the operator asked
	Group    string `json:"group"`
	Epoch    uint64 `json:"epoch"`
	To       string `json:"to,omitempty"`
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	At       int64  `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c AcceptLoss) Actor() string { return c.Node }

func (c AcceptLoss) String() string {
	if c.To == "" {
		return fmt.Sprintf("forget the database of %s epoch %d for %s", c.Group, c.Epoch, c.Operator)
	}
	return fmt.Sprintf("assign the primary of %s epoch %d to %s for %s", c.Group, c.Epoch, c.To, c.Operator)
}

// AfterFence predicts the result of [Apply] once the group's holder has been fenced.
func (c AcceptLoss) AfterFence(r Record) (Record, error) {
	return Apply(r.dead(r.Groups[c.Group].Holder, PowerOffVerified), c)
}

func (c AcceptLoss) apply(r Record) (Record, error) {
	g := r.Groups[c.Group]
	to := r.Nodes[c.To]
	switch {
	case c.Group == "" || c.Operator == "" || c.Reason == "":
		return r, refuse(Unacceptable, "choosing the primary needs an operator and a reason")
	case g.Epoch != c.Epoch:
		return r, refuse(Stale, "%s is at epoch %d, not %d", c.Group, g.Epoch, c.Epoch)
	case c.To != "" && to.Boot.IsZero():
		return r, refuse(Unacceptable, "%s is not a node of this cluster", c.To)
	case g.Data.IsDetached() && c.To != "": // nothing would close the server that is writable
		return r, refuse(Unacceptable, "%v", g.Data.errDetached())
	case g.Writes() && !g.Data.IsDetached():
		return r, refuse(Busy, "%s is still the primary of %s; if that node is certainly powered off: solevip fence confirm %s", g.Holder.Node, c.Group, g.Holder.Node)
	}
	was := g.Data
	g.Data = Data{Primary: c.To, Serial: was.Serial + 1, LossAccepted: Brief(c.Operator + ": " + c.Reason), At: c.At, Ordinary: was.Ordinary}
	if !was.Known() { // a database begins with db init, which has set that server up
		g.Data = g.Data.withOrdinary(c.To, false)
	}
	if r.KnowsCopies() {
		g.Data.Distrusts, g.Data.GivenUp = was.Distrusts+1, g.Epoch
		if !g.Holder.IsZero() && !was.IsDetached() { // it is not promoted, but may be in this epoch
			g.Data.GivenUp--
		}
		if told, _ := to.Server(c.Group); c.To != "" {
			g.Data.Copies = was.acceptedCopies(c.To, told.Copy)
		}
	}
	if c.To != "" {
		g.Data.Former = was.Primary
		if was.Primary == "" || was.Primary == c.To {
			g.Data.Former = was.Former
		}
		if g.Data.Former == c.To {
			g.Data.Former = ""
		}
	}
	g, err := c.suspectAgain(r, g, was.Unfenced)
	return r.withGroup(c.Group, g), err
}
