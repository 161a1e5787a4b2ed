package mariadb

import (
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/unsynced"
)

const relayLogs = "*relay-bin.0*"

// losePower restarts a partner that has orders in its relay log alone, and tears one of its files.
func (n *node) losePower(orders *customers, fate unsynced.Fate, file string) {
	n.t.Helper()
	n.t.Logf("%s: %s", file, fate.Name)
	runID := n.check().RunID
	n.do("STOP SLAVE SQL_THREAD")
	orders.more(10)
	must(n.t, n.Kill(n.ctx()))
	must(n.t, fate.Befall(n.dir+"/data/"+file))
	must(n.t, n.Start(n.ctx(), database.Replica))
	if n.check().RunID == runID {
		n.t.Error("the life outlasts the relay log")
	}
}

// A replica doesn't sync its files with each event. So after a power cut it no longer counts as
// complete, and fetches the missing events again.
func TestStandbyWithTornFilesFollows(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	orders := a.shop(2)
	for _, file := range []string{relayLogs, "relay-log.info", "master.info"} {
		for _, fate := range unsynced.Fates {
			b.losePower(orders, fate, file)
			must(t, b.Follow(b.ctx(), a.peer, true))
			must(t, a.EnableSync(a.ctx(), b.peer))
		}
	}
	orders.stop()
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	b.has(orders)
}

// The primary is gone for good as well, and a person accepts the loss.
func TestStandbyWithTornFilesIsPromoted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, fate := range unsynced.Fates {
		t.Run(fate.Name, func(t *testing.T) {
			a, b := newPair(t)
			b.losePower(a.shop(2), fate, relayLogs)
			must(t, a.Kill(a.ctx()))
			_, err := b.CatchUp(b.ctx())
			must(t, err)
			must(t, b.Promote(b.ctx(), false))
			b.shop(1).more(1)
		})
	}
}

// After a reboot the server may get the same process id at the same clock tick.
func TestRunIDChangesAlthoughTheProcessLooksTheSame(t *testing.T) {
	tier.Lab(t)
	for _, option := range []string{"--skip-slave-start=0", "--skip-slave-start=1"} {
		t.Run(option, func(t *testing.T) {
			a, b := newPair(t, option)
			runID, former := b.check().RunID, b.host.Find()
			must(t, a.Kill(a.ctx()))
			must(t, b.Kill(b.ctx()))
			must(t, b.Start(b.ctx(), database.Replica))
			f, err := b.probe.db.readFacts(b.ctx())
			must(t, err)
			if f.process = former; b.probe.incarnation(f) == runID {
				t.Error("the life outlasts the reboot")
			}
		})
	}
}
