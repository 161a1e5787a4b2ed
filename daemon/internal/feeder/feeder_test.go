package feeder

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
)

type softdog struct{ Device }

func (softdog) Open() (claim.Device, error) {
	return claim.Device{Name: "softdog", Timeout: 2 * time.Second}, nil
}

func (softdog) Feed() error { return nil }

func TestAWatchdogIsArmedWhenNeededAndLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	m, changes := mailbox.New(0, func() {}), 0
	defer m.Close()
	machine := claim.NewWatchdog(3*time.Second, 2*time.Second, time.Minute)
	f := New(machine, softdog{}, nil, m, slog.New(slog.NewTextHandler(&out, nil)), func() { changes++ })
	if f.report() {
		t.Error("a watchdog that no group needs has news")
	}
	f.Step(0, claim.Need{Permit: true, Grip: true})
	m.Wait()
	changes = 0
	m.Drain(func() time.Duration { return 0 })
	if !f.Snapshot().Open || changes == 0 || f.report() || strings.Count(out.String(), "watchdog armed") != 1 {
		t.Errorf("after %d changes: %+v\n%s", changes, f.Snapshot(), &out)
	}
}
