package unit

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
)

func TestWhichTimeoutIsInForce(t *testing.T) {
	for name, tt := range map[string]struct {
		own        string
		file, want time.Duration // in seconds
		warning    string
	}{
		"a longer one is kept":            {"10min", 0, 610, ""},
		"systemd's default is not longer": {"1min 30s", 0, 90, ""},
		"a shorter one changes nothing":   {"5s", 0, 90, ""},
		"the file wins":                   {"10min", 90, 90, "allows itself 10m0s"},
		"the file may undercut a default": {"1min 30s", 5, 5, ""},
		"an infinite one is overruled":    {"infinity", 0, 90, "has no time-out"},
		"the file limits an infinite one": {"infinity", 600, 600, ""},
	} {
		units := []status{{systemctl.Properties{"Id": "a.service", "TimeoutStartUSec": tt.own, "TimeoutStopUSec": tt.own}}}
		limit, want := cmp.Or(tt.file*time.Second, service.DefaultTimeout), tt.want*time.Second
		spec := service.Spec{Own: ownLimits(units), Timing: service.Timing{Start: limit, Stop: limit, ExtendStart: tt.file == 0, ExtendStop: tt.file == 0}}
		if got := spec.Limits(); got != (service.Limits{Start: want, Stop: want}) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
		found := overruled(spec, units)
		if tt.warning == "" && found != nil || tt.warning != "" && strings.Count(fmt.Sprint(found), tt.warning) != 2 {
			t.Errorf("%s: the findings are %v", name, found)
		}
	}
}
