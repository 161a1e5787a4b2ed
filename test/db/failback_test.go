package db_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// failbackDelay is the preempt_delay of these beds.
const failbackDelay = 3 * time.Second

// withPreempt has a database that returns to db1.
type withPreempt struct{ builtIn }

func (m withPreempt) options(lo *lab.Options, e engine, o options) {
	m.builtIn.options(lo, e, o)
	lo.Group = append(lo.Group, "preempt: true", "preempt_delay: "+failbackDelay.String())
}

func TestFailback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, onAll, withPreempt{}, scenario{name: "after a crash and a stop and a pin", befall: func(b *bed, primary, standby string) {
		defer b.easeOff(0)()
		returnsAfterCrash(b, primary, standby)
		b.stopServer(primary) // that is a switchover too, but pins nothing
		b.takenBy(standby)
		b.takenBy(primary)
		b.must(b.by.paired(b))
		if out := b.mustAsk(primary, "switchover", group, "--to", standby); !strings.Contains(out, "is pinned to "+standby) {
			b.t.Errorf("the switchover does not mention its pin:\n%s", out)
		}
		b.takenBy(standby)
		b.must(b.by.paired(b))
		time.Sleep(2 * failbackDelay)
		b.stays(standby, "while it is pinned")
		b.tells(primary, "pinned to "+standby)
		b.mustAsk(standby, "switchover", group, "--resume-failback")
		b.takenBy(primary)
	}})
	// Meanwhile the third member has become the standby, so db1 must replace it first.
	playOn(t, onAll, onAll, withPreempt{}, scenario{name: "from a third member's place", o: options{third: true}, befall: func(b *bed, primary, _ string) {
		defer b.easeOff(0)()
		returnsAfterCrash(b, primary, b.databaseStatus(primary).Standby)
	}})
}

func returnsAfterCrash(b *bed, primary, standby string) {
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.tells(standby, "is not on its preferred member "+primary)
	b.more(500)
	b.must(b.PowerOn(primary))
	b.takenBy(primary)
	b.must(b.by.paired(b))
	b.tells(standby, "automatic switchover to "+primary)
}
