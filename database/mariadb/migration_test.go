package mariadb

import (
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// A replica that applies while it is compared is ahead of any earlier reading of the primary.
func TestRunningReplicaIsNotErrant(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	defer a.shop(4).stop()
	for range 20 {
		b.do("STOP SLAVE", "CHANGE MASTER TO MASTER_USE_GTID = current_pos", "START SLAVE")
		b.await("it replicates", func() bool { return b.check().Connected })
		must(t, b.Follow(b.ctx(), a.peer, true))
	}
}
