package db_test

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// withReaders adds an address for readers to the file, as docs/database-replicas.md shows it.
type withReaders struct{ builtIn }

func (withReaders) prepare(b *bed) error {
	file, err := os.OpenFile(b.ConfigFile(), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = fmt.Fprintf(file, `  readers:
    protection: lease
    instances: [{interface: eth0, vrid: 99, addresses: [%s/24]}]
    reads: %s
    max_lag: 6s
`, lab.VIP.Next(), group)
	return err
}

// readersAreOn waits until a node has their address up, and returns its epoch.
func (b *bed) readersAreOn(node string) (epoch uint64) {
	b.t.Helper()
	b.await("the readers are on "+node, func() bool {
		s, err := b.Status(b.t.Context(), node)
		return err == nil && slices.ContainsFunc(s.Groups, func(g api.Group) bool {
			epoch = g.Epoch
			return g.Name == "readers" && g.Held && g.Holder == node
		})
	})
	return epoch
}

func TestReadersLeaveAStandbyThatLags(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, withReaders{},
		scenario{name: "readers leave a standby that lags, and return", befall: func(b *bed, primary, standby string) {
			b.readersAreOn(standby)
			epoch := b.epoch(primary)
			release := b.begin(standby, blockApplier)
			b.say(primary, meetBlock)
			b.readersAreOn(primary)
			if d := b.databaseStatus(primary); d.Standby != standby {
				b.t.Fatalf("the readers moved because the standby was dropped, not for its lag: %+v", d)
			}
			release()
			b.readersAreOn(standby)
			b.sameEpoch(primary, epoch)

			before := b.readersAreOn(standby)
			b.mustAsk(standby, "db", "rebuild", group)
			b.must(b.by.paired(b))
			if after := b.readersAreOn(standby); after > before+2 {
				b.t.Errorf("the readers moved %d times for one new copy", after-before)
			}
		}})
}
