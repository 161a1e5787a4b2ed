package fence_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync/atomic"

	"github.com/solevip/solevip/fence"
)

// This example fences a node with devices of your own. The node's BMC fails, so the second level
// switches off the outlets of both power supplies.
func Example() {
	plan, err := fence.NewPlan([]fence.Level{
		{brokenBMC{}},
		{&outlet{name: "outlet A4"}, &outlet{name: "outlet B4"}},
	}, fence.Budgets{}) // the default time limits
	if err != nil {
		log.Fatal(err)
	}

	// Run calls the guard just before each command. Return an error there once this node has lost
	// the right to fence, for example because its lease has expired.
	guard := func() error { return nil }
	request := fence.Shot{Target: "db1", Node: "db2"}
	result := fence.Run(context.Background(), plan, request, guard, slog.New(slog.DiscardHandler))

	// Only Off proves anything. After NotOff or Unknown, the node may still be running.
	if result.Outcome != fence.Off {
		log.Fatal(result.Err)
	}
	fmt.Printf("db1 is %v, verified by %s\n", result.Outcome, result.Method)

	// Output:
	// db1 is off, verified by level 2: outlet A4 + outlet B4
}

// outlet is a [fence.Device] in memory. A real one would send requests to a power strip.
type outlet struct {
	name string
	off  atomic.Bool
}

func (o *outlet) Name() string { return o.name }

func (o *outlet) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	if o.off.Load() {
		return fence.PowerOff, nil
	}
	return fence.PowerOn, nil
}

func (o *outlet) Off(context.Context, fence.Shot) error {
	o.off.Store(true)
	return nil
}

// brokenBMC is a [fence.Device] that can't be reached.
type brokenBMC struct{}

var errUnreachable = errors.New("no route to host")

func (brokenBMC) Name() string { return "BMC" }

func (brokenBMC) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	return fence.PowerUnknown, errUnreachable
}

func (brokenBMC) Off(context.Context, fence.Shot) error { return errUnreachable }
