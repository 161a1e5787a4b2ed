package remote

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

func TestWhatEndsAPause(t *testing.T) {
	for _, row := range []struct {
		name        string
		told, other bool
		term        uint64
		ends        bool
	}{
		{"a node that got no answer tries another way at once", false, true, 3, true},
		{"the same way changes nothing", false, false, 3, false},
		{"another way to the leader that asked for it does not", true, true, 3, false},
		{"a time without a leader does not", true, true, 0, false},
		{"a new leader does, also on the same way", true, false, 4, true},
	} {
		p := pace{beatsAt: time.Now(), othersAt: time.Now(), told: row.told, term: 3}
		if p.reroute(row.other, row.term); p.beatsAt.IsZero() != row.ends || p.othersAt.IsZero() != row.ends {
			t.Errorf("%s: %+v", row.name, p)
		}
	}
}

func TestAStandbyTakesInVainOnceInEachPause(t *testing.T) {
	self, until := arbiter.Boot{Node: "db2"}, time.Now().Add(time.Minute)
	for _, row := range []struct {
		name    string
		holder  arbiter.Boot
		refused arbiter.Command
		waits   bool
	}{
		{"a standby's take", arbiter.Boot{Node: "db1"}, arbiter.Take{}, true},
		{"a holder may have to release", self, arbiter.Take{}, false},
		{"another command", arbiter.Boot{Node: "db1"}, arbiter.Move{}, false},
	} {
		l := &Ledger{o: Options{Node: self.Node}, pace: pace{beatsAt: until}}
		r := arbiter.Record{Index: 1, Nodes: map[string]arbiter.Node{self.Node: {Boot: self}}, Groups: map[string]arbiter.Group{"db": {Holder: row.holder}}}
		if l.noteRefused(r, row.refused); l.pace.othersAt.Equal(until) != row.waits {
			t.Errorf("%s: other commands wait until %v", row.name, l.pace.othersAt)
		}
	}
}
