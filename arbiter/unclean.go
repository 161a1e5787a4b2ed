package arbiter

// Unclean says why a node gave a group back with a dirty [Release]. The node may be powered off for
// that, and its log with it. It is for people: no rule reads it.
type Unclean struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

// Of is why a node's release was dirty, or "".
func (u Unclean) Of(node string) string {
	if u.Node != node {
		return ""
	}
	return u.Why
}

// withFaults is the version of the ledger that brought [Group.Fault] and [Group.Reset].
const withFaults = 6

// KnowsFaults reports whether a release says if a fault caused it.
func (r Record) KnowsFaults() bool { return r.AtLeast(withFaults) }
