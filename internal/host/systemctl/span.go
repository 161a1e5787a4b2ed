package systemctl

import (
	"strconv"
	"strings"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365*day + 6*time.Hour
)

// spanUnits are those that systemctl prints; see systemd.time(7).
var spanUnits = map[string]time.Duration{
	"us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour,
	"d": day, "w": 7 * day, "month": year / 12, "y": year,
}

// Span reads a property such as "1min 30s". It is 0 for "infinity" and for anything unreadable, and
// at most a year, so that sums of spans don't overflow.
func (p Properties) Span(name string) time.Duration {
	var sum float64
	for part := range strings.FieldsSeq(p[name]) {
		unit := strings.TrimLeft(part, "0123456789.")
		n, err := strconv.ParseFloat(strings.TrimSuffix(part, unit), 64)
		if err != nil || spanUnits[unit] == 0 {
			return 0
		}
		sum += n * float64(spanUnits[unit])
	}
	return time.Duration(min(sum, float64(year)))
}
