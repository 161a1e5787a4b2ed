package db_test

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestTheLogHasEachStage(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for kind, product := range map[kinds]string{onMariaDB: "MariaDB", onMySQL: "MySQL", onPostgreSQL: "PostgreSQL"} {
		playOn(t, kind, kind&onPostgreSQL, builtIn{}, scenario{name: "the log of a switchover and a failover", befall: logsEachStage(product)})
	}
}

func logsEachStage(product string) befall {
	return func(b *bed, first, second string) {
		promoted := product + " promoted to primary"

		gives, takes := b.watchLog(first), b.watchLog(second)
		b.switchover(second)
		b.whole()
		gives("starting switchover to "+second, product+" demoted", "VIP is down", "lease released")
		takes(first+" released the group; starting switchover", "lease acquired", promoted, "VIP is up", "switchover complete")

		takes = b.watchLog(first)
		b.must(b.PowerOff(second))
		b.takenBy(first)
		cleared := second + " fenced: confirmed powered off"
		if b.protection == underLease {
			cleared = second + "'s lease has expired; this group is configured to fail over without fencing"
		}
		takes(second+" stopped responding; starting failover", "lease acquired", cleared, promoted, "VIP is up", "failover complete")
	}
}

// watchLog returns a check that a node has logged these messages since the call, in this order.
func (b *bed) watchLog(node string) func(messages ...string) {
	before, err := os.ReadFile(b.Log(node))
	b.must(err)
	return func(messages ...string) {
		b.t.Helper()
		after, err := os.ReadFile(b.Log(node))
		b.must(err)
		rest, found := string(after[len(before):]), false
		b.t.Logf("the log of %s:\n%s", node, rest)
		for _, message := range messages {
			if _, rest, found = strings.Cut(rest, `msg="`+message+`"`); !found {
				b.t.Fatalf("%q is missing or out of order", message)
			}
		}
	}
}
