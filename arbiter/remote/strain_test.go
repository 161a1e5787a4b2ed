package remote

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

func TestWhatEndsAPause(t *testing.T) {
	leader, follower := &wire.Error{Code: wire.Later, Pause: wire.ComeBack}, &wire.Error{Code: wire.Later}
	for _, row := range []struct {
		name  string
		err   error
		other bool // the way
		term  uint64
		ends  bool
	}{
		{"a node that got no answer tries another way at once", context.DeadlineExceeded, true, 3, true},
		{"so does one that a follower turned away", follower, true, 3, true},
		{"the same way changes nothing", context.DeadlineExceeded, false, 3, false},
		{"another way to the leader that asked for it does not", leader, true, 3, false},
		{"a time without a leader does not", leader, true, 0, false},
		{"a new leader does, also on the same way", leader, false, 4, true},
	} {
		l := &Ledger{o: Options{TTL: time.Minute}, pace: pace{term: 3}}
		l.backOff(arbiter.Record{}, true, row.err)
		l.backOff(arbiter.Record{}, false, row.err)
		if l.pace.reroute(row.other, row.term); l.pace.renewalsAt.IsZero() != row.ends || l.pace.othersAt.IsZero() != row.ends {
			t.Errorf("%s: %+v", row.name, l.pace)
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
		l := &Ledger{o: Options{Node: self.Node}, pace: pace{renewalsAt: until}}
		r := arbiter.Record{Index: 1, Nodes: map[string]arbiter.Node{self.Node: {Boot: self}}, Groups: map[string]arbiter.Group{"db": {Holder: row.holder}}}
		if l.noteRefused(r, row.refused); l.pace.othersAt.Equal(until) != row.waits {
			t.Errorf("%s: other commands wait until %v", row.name, l.pace.othersAt)
		}
	}
}
