package snapshot

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// A node runs, and is suspected of a boot before this one and of a former daemon of this one. The
// status says that the first can be confirmed, and it must be the one that is meant.
func TestTheBootThatCanBeConfirmedIsMeant(t *testing.T) {
	boot := func(kernel, incarnation string) arbiter.Boot {
		return arbiter.Boot{Node: "db1", Kernel: kernel, Incarnation: incarnation}
	}
	cl := &Cluster{Record: arbiter.Record{Groups: map[string]arbiter.Group{
		"db": {Suspect: boot("k2", "i2")}, "web": {Suspect: boot("k1", "i1")}, "mail": {Suspect: boot("k2", "i2")},
	}}}
	for range 50 { // a map has no order
		if got := cl.suspectOf("db1", boot("k2", "i3")); got != boot("k1", "i1") {
			t.Fatalf("%v is meant", got)
		}
	}
}
