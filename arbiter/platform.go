package arbiter

// withPlatforms is the version of the ledger that brought [Node.Platform].
const withPlatforms = 7

// KnowsPlatforms reports whether the ledger records which nodes are virtual machines.
func (r Record) KnowsPlatforms() bool { return r.AtLeast(withPlatforms) }

// AwaitsPlatforms reports whether a node has registered with a release that can't report its platform.
func (r Record) AwaitsPlatforms() bool {
	for _, n := range r.Nodes {
		if !r.KnowsPlatforms() && !n.Boot.IsZero() && n.Knows < withPlatforms {
			return true
		}
	}
	return false
}

// Platform says whether a hypervisor runs a node. The default ttl depends on it, but no rule of the
// ledger does.
type Platform string

// The platforms. A node that has not reported its own has the zero value.
const (
	Physical Platform = "physical"
	Virtual  Platform = "virtual"
)
