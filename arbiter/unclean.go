package arbiter

// withUnclean is the version of the ledger that brought [Unclean], [Group.MovedTo] and [Intent.Why].
const withUnclean = 3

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

// KnowsUnclean reports whether commands may say where a group was moved, and why a stop failed.
func (r Record) KnowsUnclean() bool { return r.AtLeast(withUnclean) }

// withFaults is the version of the ledger that brought [Group.Fault] and [Group.Reset].
const withFaults = 6

// KnowsFaults reports whether a release says if a fault caused it.
func (r Record) KnowsFaults() bool { return r.AtLeast(withFaults) }
