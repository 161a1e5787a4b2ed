package db_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestTheHistoryTimesWhatClientsSaw breaks servers behind a VIP that stays up for a while.
func TestTheHistoryTimesWhatClientsSaw(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, o := range []options{{}, {postgresql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			t.Parallel()
			newBed(t, builtIn{}, o).mustKeep(scenario{name: "history (" + o.kind() + ")", befall: breakServersInTurn})
		})
	}
}

func breakServersInTurn(b *bed, first, second string) {
	b.reportsOutage(api.ChangeFailover, func() { b.signalServer(first, syscall.SIGKILL) })
	b.whole()
	b.reportsOutage(api.ChangePlanned, func() { b.switchover(first) })
	b.must(b.PowerOff(second))
	b.tells(first, "alone")
	b.reportsOutage(api.ChangeRestart, func() { b.signalServer(first, syscall.SIGKILL) })
	b.whole()
	b.reportsOutage(api.ChangeFailover, func() { b.signalServer(first, syscall.SIGSTOP) })
	b.whole()
	b.reportsOutage("", func() {
		b.signalServer(first, syscall.SIGKILL)
		b.signalServer(second, syscall.SIGKILL)
	})
}

// reportsOutage requires one new entry in the history. The kind "" stands for any fault.
func (b *bed) reportsOutage(kind api.ChangeKind, cause func()) {
	b.t.Helper()
	asked := b.primaryNode()
	history := func() []api.Change {
		s, err := b.Status(b.t.Context(), asked)
		b.must(err)
		return s.History
	}
	b.more(100)
	before, from := len(history()), now()
	cause()
	b.await("the history has the outage", func() bool { return len(history()) > before })
	b.more(100)
	all, paused := history(), outage(b.acked(), from, now()).Length()
	got, reported := all[0], time.Duration(all[0].DownMS)*time.Millisecond
	b.t.Logf("clients paused for %v; %s: %s", paused, got.Kind, got.Text())
	fault := got.Kind == api.ChangeFailover || got.Kind == api.ChangeRestart
	if len(all) != before+1 || got.Kind != kind && (kind != "" || !fault) {
		b.t.Errorf("want one entry of the kind %q: %+v", kind, all[:len(all)-before])
	}
	if fault && !got.Partial && reported < paused-tier.Limit(ttl) {
		b.t.Errorf("clients paused for %v, but the history says %v", paused, reported)
	}
}
