package daemon

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/notify"
)

// frozen is a ledger that answers nothing.
type frozen struct{ Arbiter }

func (frozen) Abilities() Abilities { return Abilities{} }

func (frozen) Reconnection() (time.Duration, uint64) { return 0, 0 }

func (frozen) Propose(ctx context.Context, _ arbiter.Command) (arbiter.Record, error) {
	<-ctx.Done()
	return arbiter.Record{}, context.Cause(ctx)
}

func (frozen) Read(ctx context.Context) (arbiter.Record, error) {
	<-ctx.Done()
	return arbiter.Record{}, context.Cause(ctx)
}

// Every member sees that a group is blocked and who was fenced; the one that acts tells.
func TestOneNodeTells(t *testing.T) {
	boot := func(node string) arbiter.Boot { return arbiter.Boot{Node: node, Kernel: "k", Incarnation: "i"} }
	before := arbiter.Record{Index: 1, Groups: map[string]arbiter.Group{"db": {Epoch: 1, Holder: boot("db1"), Protection: arbiter.ProtectFence}}}
	blocked := arbiter.Record{
		Index:  2,
		Groups: map[string]arbiter.Group{"db": {Epoch: 2, Holder: boot("db2"), Suspect: boot("db1"), Protection: arbiter.ProtectFence}},
		Fences: []arbiter.Fence{{Target: boot("db1"), By: boot("db2"), Group: "db", Epoch: 2, State: arbiter.FenceFailed, Outcome: "unknown"}},
	}
	for node, want := range map[string]int{"db2": 2, "db3": 0} {
		told := 0
		d, err := New(Options{
			Node: node, Boot: boot(node), TTL: 3 * time.Second, Margin: 100 * time.Millisecond, Ledger: frozen{},
			Groups: []Group{{Name: "db", Protection: arbiter.ProtectFence, Member: true, Priority: map[string]uint8{"db1": 1, "db2": 1, "db3": 1}}},
			Notify: func(e notify.Event) {
				if e.Kind == notify.Blocked || e.Kind == notify.Fenced {
					told++
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []arbiter.Record{before, blocked} {
			d.loop.proposer.learn(Clock(), r)
			d.loop.deliver(Clock())
		}
		d.mailbox.Close()
		d.mailbox.Wait()
		if told != want {
			t.Errorf("%s tells %d times, want %d", node, told, want)
		}
	}
}
