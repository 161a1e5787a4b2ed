package alert

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/problem"
)

func TestAStopThatKeepsFailingIsOneFault(t *testing.T) {
	var got []string
	n := NewNotifier("c", "db1", nil, func(e notify.Event) { got = append(got, e.Role) })
	cl := snapshottest.New(arbiter.Group{}).Cluster
	stopping := claim.View{Role: claim.Backup, Cause: api.Problem{Code: problem.ReasonStopping}}
	failed := claim.View{Role: claim.Fault}
	for _, is := range []claim.View{{Role: claim.Holder}, stopping, failed, stopping, failed, stopping, {Role: claim.Backup}} {
		n.Stepped(cl, "db", &is, api.Problem{}, func() []snapshot.Router { return nil })
	}
	if want := []string{"holder", "backup", "fault", "backup"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnElectionIsNoLossOfTheQuorum(t *testing.T) {
	for away, want := range map[int][]notify.Kind{3: nil, 10: {notify.QuorumLost, notify.QuorumBack}} {
		var got []notify.Kind
		n := NewNotifier("c", "db1", nil, func(e notify.Event) { got = append(got, e.Kind) })
		cl := snapshottest.New(arbiter.Group{}).Cluster
		for second := range 40 {
			cl.Now, cl.Health.Quorum = time.Duration(second)*time.Second, second < 20 || second >= 20+away
			n.Poll(cl, slices.Values([]string{}), &DangerLog{}, true, api.Problem{})
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d s without a quorum: got %q, want %q", away, got, want)
		}
	}
}
