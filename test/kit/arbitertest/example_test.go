package arbitertest_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// memoryLedger is the smallest backend: one record behind a lock. A real backend must also store
// and replicate the record before Propose returns.
type memoryLedger struct {
	mu     sync.Mutex
	record arbiter.Record
	feed   *feed.Feed
}

func newMemoryLedger() *memoryLedger {
	l := &memoryLedger{feed: feed.New()}
	l.feed.Confirmed(arbiter.Record{})
	return l
}

// Propose returns the current record, also when it refuses the command.
func (l *memoryLedger) Propose(_ context.Context, c arbiter.Command) (arbiter.Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := arbiter.Apply(l.record, c)
	if err != nil {
		return l.record, err
	}
	next.Index = l.record.Index + 1
	l.record = next
	l.feed.Confirmed(next)
	return next, nil
}

func (l *memoryLedger) Read(context.Context) (arbiter.Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.record, nil
}

func (l *memoryLedger) Watch(ctx context.Context) <-chan arbiter.Record {
	records, stop := l.feed.Watch()
	context.AfterFunc(ctx, stop)
	return records
}

// testMemoryLedger runs the whole suite. In your package, name it TestMemoryLedger. For a backend
// that uses real sockets, pass arbitertest.Real instead of synctest.Test.
func testMemoryLedger(t *testing.T) {
	arbitertest.Run(t, synctest.Test, func(_ *testing.T, nodes ...string) map[string]arbitertest.Ledger {
		ledger, byNode := newMemoryLedger(), map[string]arbitertest.Ledger{}
		for _, node := range nodes {
			byNode[node] = ledger // a real backend opens a client for each node
		}
		return byNode
	})
}

// This example has a complete backend, and the test that runs the suite on it. The function below
// shows the suite's basic check: the backend must agree with [arbiter.Apply].
func Example() {
	ledger, boot := newMemoryLedger(), arbitertest.Boot("a")
	var want arbiter.Record
	for _, command := range []arbiter.Command{
		arbiter.Register{Boot: boot},
		arbiter.Take{Group: "web", Boot: boot, Protection: arbiter.ProtectLease},
	} {
		got, err := ledger.Propose(context.Background(), command)
		if err != nil {
			log.Fatal(err)
		}
		want, _ = arbiter.Apply(want, command)
		fmt.Printf("%T: same record: %t\n", command, arbitertest.Diff(want, got) == "")
	}

	// Output:
	// arbiter.Register: same record: true
	// arbiter.Take: same record: true
}
