package arbiter

import (
	"fmt"
	"slices"
)

// OldestVersion is the oldest version of the ledger in which this program serves groups: that of
// [OldestRelease]. An older ledger is still read and replayed, and the registration of its last
// node raises the version.
const (
	OldestVersion = 6
	OldestRelease = "0.5.0"
)

// Outdated reports whether the version in force is below [OldestVersion]. So is that of an empty
// ledger, until its first registration: see [Register].
//
// A daemon of an older release may share such a ledger. So a node takes no group and fences no
// node there. It still renews, and releases what the ledger says it has. Otherwise the older daemon
// would power off a healthy machine, or wait for it for ever.
func (r Record) Outdated() bool { return r.Version < OldestVersion }

// Restrict returns a command as a daemon may propose it. For an [Record.Outdated] ledger it drops
// the fields that an older daemon can't decode, and fails with [ErrNotProposed] for any command
// that could give out a right.
func (r Record) Restrict(c Command) (Command, error) {
	if !r.Outdated() {
		return c, nil
	}
	switch c := c.(type) {
	case Register:
		if !c.First { // the first registration brings its own version
			c.Machine, c.UUID, c.Probes = r.machine(c.Machine), r.machine(c.UUID), r.probes(c.Probes)
		}
		return c, nil
	case Renew:
		return Renew{Boot: c.Boot, Seen: c.Seen, Down: c.Down, Probes: r.probes(c.Probes)}, nil
	case Release:
		return Release{Group: c.Group, Boot: c.Boot, Epoch: c.Epoch, Dirty: c.Dirty, At: c.At}, nil
	case Succeed: // it precedes the release of what a previous daemon held
		if r.Answers() {
			return c, nil
		}
	case Arm, Attest:
		return c, nil
	}
	return nil, fmt.Errorf("%v: %w: %s", c, ErrNotProposed, WhyOutdated)
}

// WhyOutdated says what an [Record.Outdated] ledger waits for.
const WhyOutdated = "the cluster waits until every node has started with solevip " + OldestRelease + " or later"

// OutdatedNodes names the nodes that keep the ledger [Record.Outdated], given those of the file.
func (r Record) OutdatedNodes(file []string) []string {
	return slices.DeleteFunc(r.Behind(file), func(name string) bool { return r.Nodes[name].Knows >= OldestVersion })
}
