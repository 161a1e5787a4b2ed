package server

import (
	"strconv"
	"testing"
	"time"

	"github.com/solevip/solevip/config"
)

func TestTheUnitsHangLimitOutlastsTheDefaultTTL(t *testing.T) {
	const s = time.Second
	for _, row := range []struct {
		name             string
		omitted          bool
		ttl, ofUnit, max time.Duration
	}{
		{"it was chosen for 3 s", true, 10 * s, 6 * s, 13 * s},
		{"it is long enough", true, 10 * s, 30 * s, 30 * s},
		{"the default is short", true, 3 * s, 6 * s, 6 * s},
		{"the file has the ttl", false, 10 * s, 6 * s, 6 * s},
	} {
		t.Setenv("WATCHDOG_USEC", strconv.FormatInt(row.ofUnit.Microseconds(), 10))
		conf := config.Config{Timing: config.Timing{TTL: row.ttl}, Omitted: config.Omitted{TTL: row.omitted}}
		if got := hangTimeout(conf, "db1"); got != row.max {
			t.Errorf("%s: the limit is %v, want %v", row.name, got, row.max)
		}
	}
}
