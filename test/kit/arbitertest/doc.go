// Package arbitertest is the test suite for backends of the ledger. Implement [Ledger], and call
// [Run] from a test. The suite checks that:
//
//   - the backend computes the same records as [arbiter.Apply]
//   - a watch delivers the newest record, and never an older one after it
//   - concurrent commands and reads are linearizable; [Concurrent] also checks this during faults
//
// The package starts no server. A backend's own tests open the ledgers and inject the faults. For
// that, [Wire] is a connection that a test can break, and [Fabric] is a network in memory for
// virtual time.
package arbitertest

import (
	"context"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/solevip/solevip/arbiter"
)

// Ledger is a backend as one node sees it.
type Ledger interface {
	Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error)
	Read(ctx context.Context) (arbiter.Record, error)
	Watch(ctx context.Context) <-chan arbiter.Record
}

// Open makes a new, empty ledger and opens it as each of the nodes, until the test ends.
type Open func(t *testing.T, nodes ...string) map[string]Ledger

// Nodes are the nodes of the suite.
var Nodes = []string{"a", "b", "c"}

// Boot is the first boot of a node.
func Boot(node string) arbiter.Boot {
	return arbiter.Boot{Node: node, Kernel: "kernel-0-" + node, Incarnation: "incarnation-0-" + node}
}

// Diff compares two records but for their index, which is each backend's own.
func Diff(want, got arbiter.Record) string {
	want.Index, got.Index = 0, 0
	if reflect.DeepEqual(want, got) { // far cheaper than cmp
		return ""
	}
	return cmp.Diff(want, got, cmpopts.EquateEmpty())
}
