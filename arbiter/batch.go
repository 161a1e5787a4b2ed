package arbiter

import (
	"maps"
	"strings"
)

// Batch applies many commands in a row, with the same result as [Apply] for each.
//
// Apply copies all groups to change one, so taking thousands would cost the square of their number.
// A batch copies them once, and shows each command only the groups that it can depend on.
type Batch struct {
	record Record
	owned  bool          // nobody else has record.Groups, so it may be changed in place
	index  *addressIndex // nil until a command needs it
	// taken are the groups that each node took, and that its Down doesn't list yet.
	taken map[string][]string
}

// NewBatch begins with a record, which stays as it is.
func NewBatch(r Record) *Batch { return &Batch{record: r} }

// Record is the ledger after the commands so far. Later ones don't change it.
func (b *Batch) Record() Record {
	b.listTaken()
	b.owned = false
	return b.record
}

// Renewals returns a node's [Node.Renewals] after the commands so far.
func (b *Batch) Renewals(node string) uint64 { return b.record.Nodes[node].Renewals }

// Version is the version in force after the commands so far.
func (b *Batch) Version() int { return b.record.Version }

// Limit keeps the version in force from exceeding one.
func (b *Batch) Limit(version int) { b.record.Version = min(b.record.Version, version) }

// Apply applies one command. An error is a [*Refusal], after which nothing has changed.
func (b *Batch) Apply(c Command) (err error) {
	names := b.concerned(c)
	if names == nil {
		b.listTaken()
		b.record, err = Apply(b.record, c)
		b.index = nil
		return err
	}
	part := b.record
	part.Groups = make(map[string]Group, len(names))
	for _, name := range names {
		if g, known := b.record.Groups[name]; known {
			part.Groups[name] = g
		}
	}
	if take, is := c.(Take); is {
		part, err = b.take(part, take)
	} else {
		part, err = Apply(part, c)
	}
	if err == nil {
		b.merge(part)
	}
	return err
}

// concerned names every group that a command reads or changes, or is nil where that may be any.
func (b *Batch) concerned(c Command) []string {
	switch c := c.(type) {
	case Release:
		return []string{c.Group}
	case Move:
		return []string{c.Group}
	case SetPin:
		return []string{c.Group}
	case Intent:
		open, _ := b.record.OpenFence(c.Suspect.Node)
		return []string{c.Group, open.Group}
	case Clear:
		if c.Evidence == Expired || c.Evidence == NewBoot {
			return []string{c.Group}
		}
	case Assign:
		return append(b.deciding(c.Addresses), c.Group)
	case Take:
		if !b.record.KnowsAddresses() || c.From == "" && b.record.HasAddresses(c.Group, c.Addresses) {
			return []string{c.Group, c.From}
		}
		return append(b.deciding(c.Addresses), c.Group, c.From)
	}
	return nil
}

func (b *Batch) deciding(addresses string) []string {
	if b.index == nil {
		b.index = newAddressIndex(b.record.Groups)
	}
	return b.index.deciding(addresses)
}

// take leaves the taker's Down as it is, so that the list is sorted once and not for each group.
func (b *Batch) take(part Record, c Take) (Record, error) {
	node := c.Boot.Node
	down := part.Nodes[node].Down
	part, err := Apply(part.withDown(node, ""), c)
	if err != nil {
		return part, err
	}
	if b.taken == nil {
		b.taken = map[string][]string{}
	}
	b.taken[node] = append(b.taken[node], c.Group)
	return part.withDown(node, down), nil
}

func (b *Batch) listTaken() {
	for node, groups := range b.taken {
		b.record = b.record.withDown(node, Down(append(strings.Fields(b.record.Nodes[node].Down), groups...)...))
	}
	b.taken = nil
}

// merge goes on with a record that has only some of the groups.
func (b *Batch) merge(part Record) {
	all := b.record.Groups
	for name, g := range part.Groups {
		was, known := all[name]
		if known && was == g {
			continue
		}
		if !b.owned {
			all, b.owned = make(map[string]Group, len(all)), true
			maps.Copy(all, b.record.Groups)
		}
		all[name] = g
		if b.index != nil {
			b.index.update(name, was, g)
		}
	}
	b.record = part
	b.record.Groups = all
}
