package arbiter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Detach ends solevip's care of the database behind a group. Each member proposes it before its
// server is made an ordinary one. From the first of them on, nobody opens or closes a server. The
// writer's stays writable, so only the writer may hold the group. It excludes the partner's [Take].
//
// With Undo a node says that its server is set up again. The writer must be the first, and that
// attaches the database.
type Detach struct {
	Node     string `json:"node"`
	Group    string `json:"group"`
	Epoch    uint64 `json:"epoch"`
	Operator string `json:"operator"`
	Undo     bool   `json:"undo,omitempty"`
	// Seen is [Data.Serial], for Undo: one that was under way for long must not end a later detach.
	Seen uint64 `json:"seen,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Detach) Actor() string { return c.Node }

func (c Detach) String() string {
	verb := "detach"
	if c.Undo {
		verb = "attach"
	}
	return fmt.Sprintf("%s the database of %s epoch %d on %s for %s", verb, c.Group, c.Epoch, c.Node, c.Operator)
}

// IsDetached reports whether solevip leaves all servers of the group alone.
func (d Data) IsDetached() bool { return d.DetachedBy != "" }

// IsOrdinary reports whether a node's server was detached, and was not set up again.
func (d Data) IsOrdinary(node string) bool { return slices.Contains(strings.Fields(d.Ordinary), node) }

// RunsOrdinary reports whether a node has a database server that runs without holding a group.
func (r Record) RunsOrdinary(node string) bool {
	for _, g := range r.Groups {
		if g.Data.IsOrdinary(node) {
			return true
		}
	}
	return false
}

// withOrdinary returns the data with a node among the ordinary ones, or not.
func (d Data) withOrdinary(node string, is bool) Data {
	nodes := slices.DeleteFunc(strings.Fields(d.Ordinary), func(n string) bool { return n == node })
	if is {
		nodes = append(nodes, node)
	}
	slices.Sort(nodes)
	d.Ordinary = strings.Join(nodes, " ")
	return d
}

// errDetached says why no other node gets a database that is detached.
func (d Data) errDetached() error {
	return problem.Problem{Code: problem.Detached, What: "the database is detached, and only the server on " + d.Primary + " is writable"}
}

func (c Detach) apply(r Record) (Record, error) {
	g := r.Groups[c.Group]
	switch {
	case c.Operator == "":
		return r, refuse(Unacceptable, "detaching or attaching a database needs an operator")
	case r.Nodes[c.Node].Boot.IsZero():
		return r, refuse(Unacceptable, "%s is not a node of this cluster", c.Node)
	case g.Epoch != c.Epoch:
		return r, refuse(Stale, "%s is at epoch %d, not %d", c.Group, g.Epoch, c.Epoch)
	case g.Data.Primary == "":
		return r, refuse(Incomplete, "%v", g.Data.mayWrite(c.Group, c.Node, ""))
	case !g.Suspect.IsZero():
		return r, refuse(Busy, "%v may still write to the database of %s", g.Suspect, c.Group)
	}
	change := c.detached
	if c.Undo {
		change = c.attached
	}
	data, err := change(g)
	if err != nil {
		return r, err
	}
	if g.Data.IsDetached() && !data.IsDetached() {
		told, _ := r.Nodes[c.Node].Server(c.Group)
		data = data.asAttached(g, told.Copy)
		if r.AtLeast(withPromotions) { // an earlier decision may have been for another node
			data.LossAccepted = Brief(c.Operator + ": db init after db detach")
		}
	}
	g.Data = data
	return r.withGroup(c.Group, g), nil
}

func (c Detach) detached(g Group) (Data, error) {
	d := g.Data.withOrdinary(c.Node, true)
	d.Serial++
	switch {
	case d.IsDetached():
		return d, nil
	case g.Next != "" || !g.Holder.IsZero() && !g.Writes():
		return d, refuse(Busy, "a switchover or failover of %s is in progress", c.Group)
	}
	d.DetachedBy, d.Standby, d.RunID = Brief(c.Operator), "", ""
	return d, nil
}

func (c Detach) attached(g Group) (Data, error) {
	d := g.Data.withOrdinary(c.Node, false)
	switch {
	case d.Serial != c.Seen && (d.IsDetached() || d != g.Data):
		return d, refuse(Stale, "the database record of %s changed since it was read (%d, now %d)", c.Group, c.Seen, d.Serial)
	case !d.IsDetached():
		return d, nil
	case c.Node != d.Primary:
		return d, refuse(Unacceptable, "%v: attach it there first", d.errDetached())
	case !g.Holder.IsZero():
		d.Epoch = g.Epoch // its server is open already, whenever it took the group
	}
	d.DetachedBy = ""
	d.Serial++
	return d, nil
}

// asAttached returns the data with the writer's copy as the one that counts, whatever it is by now.
// An operator may have upgraded, moved or restored it. No other copy stays trusted: nobody has
// watched what the replicas left out.
func (d Data) asAttached(g Group, id string) Data {
	d.Heartbeat, d.GivenUp, d.Earlier, d.EarlierPosition = Heartbeat{}, g.Epoch, "", ""
	d.Promotions = ""
	if !g.Holder.IsZero() { // it goes on in this epoch
		d.GivenUp--
	}
	if id != "" {
		d.Copies = d.Primary + "=" + id
		d.Distrusts++
	}
	return d
}
