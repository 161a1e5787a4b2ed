package ledger

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
)

// Abilities is what only some kinds of ledger can do. A field is nil where the ledger can't.
type Abilities struct {
	// StepDown hands this node's leadership to another node, if possible.
	StepDown func(ctx context.Context)
	// RenewalTimeout is how long to wait for the answer to the next renewal, at arbiters that may
	// be slow because they serve many clusters.
	RenewalTimeout func() time.Duration
	// Served lists the other clusters whose ledgers this node keeps.
	Served func() []api.Served

	// Voters lists the voters of a ledger that the nodes keep themselves. AddNode and RemoveNode
	// return the resulting voters, and whether they have changed. The three come together.
	Voters              func(ctx context.Context) ([]string, error)
	AddNode, RemoveNode func(ctx context.Context, node string) (voters []string, changed bool, err error)

	// Clean removes what is left of nodes and groups other than those named, from a ledger that an
	// operator must maintain. It says what it kept and why.
	Clean func(ctx context.Context, nodes, groups []string) (removed, kept []string, err error)
	// Confirm records an operator's statement that a ledger restored from a backup may be used.
	// The groups are those of the configuration.
	Confirm func(ctx context.Context, operator, reason string, groups []string) error
}
