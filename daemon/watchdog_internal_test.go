package daemon

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/problem"
)

func TestWatchdogThatIsNoEvidenceIsNamed(t *testing.T) {
	w := newWatchdog(&Options{TTL: 3 * time.Second, WatchdogTimeout: 2 * time.Second}, nil)
	if got := problem.Texts(w.problems("db1", nil)); got != nil || w.report(slog.New(slog.DiscardHandler)) {
		t.Errorf("one that nobody needs: %q", got)
	}
	w.Step(0, claim.Need{Permit: true})
	w.Step(0, claim.Opened{Device: claim.Device{Name: "softdog", Timeout: 2 * time.Second}})
	if !w.report(slog.New(slog.DiscardHandler)) || w.report(slog.New(slog.DiscardHandler)) {
		t.Error("that it is armed is news once")
	}
	accept := Group{Name: "db", Protection: arbiter.ProtectFence, Accept: arbiter.AcceptOf(arbiter.WatchdogAssumed), Member: true}
	got := strings.Join(problem.Texts(w.problems("db1", []*group{newGroup(0, accept, claim.Config{})})), "\n")
	for _, want := range []string{"(softdog) stops with its kernel", "can't be stopped (nowayout)"} {
		if !strings.Contains(got, want) {
			t.Errorf("no word of %q in %q", want, got)
		}
	}
	if s := watchdogStatus(arbiter.Watchdog{}, nil); s != nil {
		t.Errorf("another node without one: %+v", s)
	}
}
