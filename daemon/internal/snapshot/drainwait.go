package snapshot

import "github.com/solevip/solevip/api"

// DrainWaitLine names the line of a node's server report that says which work its drain waits for. No
// group has such a name, so older releases skip it.
const DrainWaitLine = "drain awaits"

// DrainWait is the work for which a node's drain waits, or nil.
func DrainWait(c *Cluster, node string) *api.AwaitedWork {
	n := c.Record.Nodes[node]
	if n.Drain.State == "" || n.Drain.State.Disrupts() || c.Silent(node) {
		return nil
	}
	if line, waits := n.Server(DrainWaitLine); waits {
		return &api.AwaitedWork{What: line.Note, Until: line.RunID}
	}
	return nil
}
