package dbstate

import "slices"

// Slot is a user's replication slot: a consumer's position in the log, which one server keeps.
type Slot struct {
	Name string `json:"name"`
	// Decodes names the database and the plugin of a logical slot. It is "" for a physical one.
	Decodes string `json:"decodes,omitempty"`
	// From is the position from which the slot can serve its consumer. It is 0 for a primary's slot
	// that has none yet, and for a replica's slot that the server keeps in step with the primary's.
	From uint64 `json:"from,omitempty"`
	// Copied says that the servers copy the slot to the replicas by themselves.
	Copied bool `json:"copied,omitempty"`
}

// Slots lists a primary's slots, or those of a replica that would work after its promotion.
type Slots struct {
	List []Slot `json:"list,omitempty"`
	// Unlisted counts the slots that did not fit into a report, apart from those that are Copied.
	Unlisted int `json:"unlisted,omitempty"`
}

// Serves reports whether the consumer of a primary's slot could continue with one of these.
func (s Slots) Serves(theirs Slot) bool {
	return slices.ContainsFunc(s.List, func(own Slot) bool {
		return own.Name == theirs.Name && own.Decodes == theirs.Decodes && (theirs.From == 0 || own.From <= theirs.From)
	})
}
