package vip

import (
	"testing"
	"time"
)

func TestSlackGrowsAtOnceAndShrinksSlowly(t *testing.T) {
	const ms = time.Millisecond
	for _, row := range []struct {
		name        string
		slack, took time.Duration
		late        bool
		want        time.Duration
	}{
		{"a late guard doubles it", 40 * ms, ms, true, 80 * ms},
		{"slow arming raises it", 40 * ms, 35 * ms, false, 70 * ms},
		{"quick arming lowers it a little", 80 * ms, ms, false, 70 * ms},
		{"it has a floor", leastSlack, ms, false, leastSlack},
		{"it has a ceiling", leastSlack, time.Second, true, mostSlack},
		{"a guard that is late even then doubles it again", mostSlack, time.Second, true, 2 * mostSlack},
		{"retries have a ceiling too", mostRetrySlack, time.Minute, true, mostRetrySlack},
		{"a success restores the usual ceiling", mostRetrySlack, time.Second, false, mostSlack},
	} {
		timing := armTiming{slack: row.slack}
		if timing.adjust(row.took, row.late); timing.slack != row.want {
			t.Errorf("%s: got %v, want %v", row.name, timing.slack, row.want)
		}
	}
}
