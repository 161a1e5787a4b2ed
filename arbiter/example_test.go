package arbiter_test

import (
	"fmt"
	"log"

	"github.com/solevip/solevip/arbiter"
)

// This example plays a failover on a record in memory. A backend does the same with a record that
// it stores and replicates; package arbitertest has an example of one.
func ExampleApply() {
	var record arbiter.Record
	propose := func(c arbiter.Command) {
		next, err := arbiter.Apply(record, c)
		if err != nil {
			fmt.Printf("%T refused: %s\n", c, arbiter.RefusedAs(err))
			return
		}
		record = next
	}
	show := func() {
		g := record.Groups["web"]
		fmt.Printf("epoch %d: holder %q, suspect %q\n", g.Epoch, g.Holder.Node, g.Suspect.Node)
	}

	a := arbiter.Boot{Node: "a", Kernel: "boot-id-a", Incarnation: "state-a"}
	b := arbiter.Boot{Node: "b", Kernel: "boot-id-b", Incarnation: "state-b"}
	propose(arbiter.Register{Boot: a})
	propose(arbiter.Register{Boot: b})
	propose(arbiter.Take{Group: "web", Boot: a, Protection: arbiter.ProtectFence})
	show()

	// A takeover quotes what b saw. It is refused if a has renewed its lease since then.
	seen := arbiter.See(record, "web")
	propose(arbiter.Renew{Boot: a})
	propose(arbiter.Take{Group: "web", Boot: b, Protection: arbiter.ProtectFence, Seen: seen})

	// Now a stays silent. It becomes the suspect, because it may still have the addresses up.
	seen = arbiter.See(record, "web")
	propose(arbiter.Take{Group: "web", Boot: b, Protection: arbiter.ProtectFence, Seen: seen})
	show()

	// Node b announces the fence, switches a off, and records the evidence.
	propose(arbiter.Intent{Group: "web", Boot: b, Epoch: 2, Suspect: a})
	propose(arbiter.Clear{Group: "web", Boot: b, Epoch: 2, Suspect: a, Evidence: arbiter.PowerOffVerified})
	show()
	propose(arbiter.Renew{Boot: a})

	// Output:
	// epoch 1: holder "a", suspect ""
	// arbiter.Take refused: stale
	// epoch 2: holder "b", suspect "a"
	// epoch 2: holder "b", suspect ""
	// arbiter.Renew refused: fenced
}

// A backend with a replicated log encodes each command once. Every replica decodes and applies it.
func ExampleDecode() {
	boot := arbiter.Boot{Node: "a", Kernel: "boot-id-a", Incarnation: "state-a"}
	entries := [][]byte{
		arbiter.Encode(arbiter.Register{Boot: boot}),
		arbiter.Encode(arbiter.Take{Group: "web", Boot: boot, Protection: arbiter.ProtectLease}),
	}

	var replica arbiter.Record
	for i, entry := range entries {
		command, err := arbiter.Decode(entry)
		if err != nil {
			log.Fatal(err)
		}
		if next, err := arbiter.Apply(replica, command); err == nil { // a refusal changes nothing
			replica = next
		}
		replica.Index = uint64(i + 1) // the backend numbers the records
	}
	fmt.Printf("at index %d, web is on %s\n", replica.Index, replica.Groups["web"].Holder.Node)

	// Output:
	// at index 2, web is on a
}
