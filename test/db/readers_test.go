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

func TestReadersLeaveAPartnerThatLags(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, withReaders{}, scenario{name: "readers leave a partner that lags, and return", befall: func(b *bed, writer, partner string) {
		b.readersAreOn(partner)
		epoch := b.epoch(writer)
		release := b.begin(partner, blockApplier)
		b.say(writer, meetBlock)
		b.readersAreOn(writer)
		if d := b.standing(writer); d.Partner != partner {
			b.t.Fatalf("the readers moved because the partner was dropped, not for its lag: %+v", d)
		}
		release()
		b.readersAreOn(partner)
		b.sameEpoch(writer, epoch)

		before := b.readersAreOn(partner)
		b.mustAsk(partner, "db", "rebuild", group)
		b.must(b.by.paired(b))
		if after := b.readersAreOn(partner); after > before+2 {
			b.t.Errorf("the readers moved %d times for one new copy", after-before)
		}
	}})
}
