package arbiter

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A replica's position says how far it has followed, and nothing of what it began with or left out
// on the way. So the ledger lists the copies that solevip made, or that an operator vouched for. Only
// those become a partner.

// withTrust is the version of the ledger that brought [Trust], [DropStandby.Gap] and [Data.Heartbeat].
const withTrust = 3

// KnowsCopies reports whether the ledger can tell which copies of a database are trusted.
func (r Record) KnowsCopies() bool { return r.AtLeast(withTrust) }

// AnyCopy stands in [Data.Copies] for a copy that is trusted, and whose id isn't known yet.
const AnyCopy = "*"

// Trust says that a node's own copy of the data is whole. Without a Copy it says that the copy may
// have missed writes, which also ends that node's partnership.
type Trust struct {
	Node  string `json:"node"`
	Group string `json:"group"`
	Copy  string `json:"copy,omitempty"`
	// Seen is [Data.Distrusts] from before the copy was made: it may lack what was missed since.
	Seen uint64 `json:"seen,omitempty"`
	// Members are those of the group, with spaces between them. A database from before version 3 has
	// no list yet, and begins it with all of them.
	Members string `json:"members,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Trust) Actor() string { return c.Node }

func (c Trust) String() string {
	if c.Copy == "" {
		return fmt.Sprintf("mark the data of %s on %s as unverified", c.Group, c.Node)
	}
	return fmt.Sprintf("mark the data %s of %s on %s as verified", c.Copy, c.Group, c.Node)
}

// CopyOf is the id of a node's trusted copy: [AnyCopy] where that isn't known, "" where it has none.
func (d Data) CopyOf(node string) string {
	if d.Copies == "" {
		return AnyCopy
	}
	var found string
	for entry := range strings.FieldsSeq(d.Copies) {
		if name, id, _ := strings.Cut(entry, "="); name == node {
			found = id
		}
	}
	return found
}

// Trusts reports whether a node's copy, by its id, may become the partner.
func (d Data) Trusts(node, id string) bool {
	trusted := d.CopyOf(node)
	return trusted == AnyCopy || trusted != "" && trusted == id
}

// TrustsReplica reports whether any copy but the writer's is trusted.
func (d Data) TrustsReplica() bool { return d.Copies != d.onlyOf(d.Primary) }

func (d Data) copies() map[string]string {
	out := map[string]string{}
	for entry := range strings.FieldsSeq(d.Copies) {
		node, id, _ := strings.Cut(entry, "=")
		out[node] = id
	}
	return out
}

// onlyOf is the list in which no other node's copy is trusted.
func (d Data) onlyOf(node string) string {
	if id := d.CopyOf(node); id != "" {
		return node + "=" + id
	}
	return node + "=" + AnyCopy
}

func listCopies(copies map[string]string) string {
	var entries []string
	for _, node := range slices.Sorted(maps.Keys(copies)) {
		if copies[node] != "" {
			entries = append(entries, node+"="+copies[node])
		}
	}
	return strings.Join(entries, " ")
}

func (c Trust) apply(r Record) (Record, error) {
	g := r.Groups[c.Group]
	d := g.Data
	switch {
	case r.Nodes[c.Node].Boot.IsZero():
		return r, refuse(Unacceptable, "%s is not a node of this cluster", c.Node)
	case d.Primary == "":
		return r, refuse(Incomplete, "%v", d.mayWrite(c.Group, c.Node, ""))
	case c.Copy != "" && !isRunID(c.Copy), len(c.Members) > maxServers:
		return r, refuse(Unacceptable, "%.40q is not a valid id of a data directory, or there are too many members", c.Copy)
	case c.Copy == "" && c.Node == d.Primary:
		return r, refuse(Unacceptable, "%s was the last primary, so its data of %s is authoritative", c.Node, c.Group)
	case c.Copy != "" && c.Seen != d.Distrusts:
		return r, refuse(Stale, "transactions of %s may have been missed since the data was copied to %s", c.Group, c.Node)
	}
	copies := d.copies()
	if d.Copies == "" {
		for _, node := range append(strings.Fields(c.Members), d.Primary, d.Standby) {
			copies[node] = AnyCopy
		}
		delete(copies, "")
	}
	if c.Node == d.Standby && (c.Copy == "" || !d.Trusts(c.Node, c.Copy)) { // it is not the copy that was paired
		d.Standby, d.RunID = "", ""
		d.Serial++
	}
	if c.Copy == "" {
		d.Distrusts++
	}
	copies[c.Node] = c.Copy
	d.Copies = listCopies(copies)
	g.Data = d
	return r.withGroup(c.Group, g), nil
}

// acceptedCopies returns [Data.Copies] after an [AcceptLoss] has chosen the primary to, whose copy
// has this id. The other copies stay trusted only if they share its history. They don't if the
// primary's copy was never trusted, or if the last primary is chosen again because it lost writes.
func (d Data) acceptedCopies(to, id string) string {
	if id == "" { // its server, or its release, can't identify a copy
		return d.Copies
	}
	if d.Known() && d.Primary != to && d.Trusts(to, id) {
		return d.Copies
	}
	return to + "=" + id
}
