package db_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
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

// readers returns the holder and the epoch of their group, once that is up on a replica.
func (b *bed) readers() (holder string, epoch uint64) {
	b.t.Helper()
	b.await("the readers are on a replica", func() bool {
		s, err := b.Status(b.t.Context(), "arb")
		return err == nil && slices.ContainsFunc(s.Groups, func(g api.Group) bool {
			holder, epoch = g.Holder, g.Epoch
			return g.Name == "readers" && g.Held && holder != lab.GroupOf(s).Database.Primary
		})
	})
	return holder, epoch
}

// withLenientReaders has the manual's max_lag, which a busy machine doesn't exceed.
type withLenientReaders struct{ withReaders }

func (m withLenientReaders) prepare(b *bed) error {
	err := m.withReaders.prepare(b)
	b.editFile("max_lag: 6s", "max_lag: 30s")
	return err
}

func TestReadersStayOnAnyReplica(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{third: true, moderate: true}
	playOn(t, onAll, onAll, withLenientReaders{}, scenario{name: "a patch round, and a failover", o: o,
		befall: func(b *bed, _, _ string) {
			primary, standby, spare := b.roles()
			first, before := b.readers()
			other := map[string]string{standby: spare, spare: standby}[first]
			for _, node := range b.servers {
				if out, _ := b.ask(node, "doctor", "--all"); strings.Contains(out, "can't take over now") {
					b.t.Errorf("doctor on %s:\n%s", node, out)
				}
			}
			for _, node := range []string{first, other, primary} { // the order that costs the most moves
				b.drain(node)
			}
			if holder, after := b.readers(); holder != first || after != before+2 {
				b.t.Fatalf("the readers have moved %d times, from %s to %s", after-before, first, holder)
			}

			primary, standby, _ = b.roles()
			b.must(b.PowerOff(primary))
			b.takenBy(standby)
			b.roles()
			want := before + 2
			if standby == first {
				want++
			}
			if holder, after := b.readers(); after != want {
				b.t.Errorf("after a failover, the readers are on %s in epoch %d, not %d", holder, after, want)
			}
		}})
}
