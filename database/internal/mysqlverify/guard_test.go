package mysqlverify

import (
	"strconv"
	"testing"
	"time"
)

func TestAReadGivesWayToSessionsThatMayWaitForIt(t *testing.T) {
	const metadata, ms = "Waiting for table metadata lock", time.Millisecond
	// list is a process list, some time after the read began.
	type list struct {
		at          time.Duration
		state, info string
		seconds     int
	}
	for name, c := range map[string]struct {
		lists  []list
		yields bool
	}{
		"a new DDL statement": {[]list{{100 * ms, metadata, "ALTER", 0}}, true},
		"a long ALTER at its end": {[]list{
			{-time.Second, "altering table", "ALTER", 99}, {100 * ms, metadata, "ALTER", 100},
		}, true},
		"a write to a MyISAM table": {[]list{{100 * ms, "Waiting for table level lock", "INSERT", 0}}, true},
		"FLUSH TABLES":              {[]list{{100 * ms, "Waiting for table flush", "FLUSH", 0}}, true},
		"a wait for a backup":       {[]list{{100 * ms, "Waiting for backup lock", "INSERT", 0}}, false},
		"another read of solevip's": {[]list{{100 * ms, metadata, "SELECT " + tag, 0}}, false},
		"a client that was stuck": {[]list{
			{-1500 * ms, metadata, "ALTER", 9}, {100 * ms, metadata, "ALTER", 10},
		}, false},
		"the same, in a long read": {[]list{
			{-time.Second, metadata, "ALTER", 9}, {time.Second, metadata, "ALTER", 11},
			{2100 * ms, metadata, "ALTER", 12},
		}, true},
		"an ALTER's second wait": {[]list{
			{-50 * ms, metadata, "ALTER", 9}, {100 * ms, metadata, "ALTER", 9},
		}, true},
		"a wait that was not traced": {[]list{
			{-time.Minute, metadata, "ALTER", 9}, {100 * ms, metadata, "ALTER", 69},
		}, true},
		"a repeated statement": {[]list{
			{-1500 * ms, metadata, "DROP", 0}, {100 * ms, metadata, "DROP", 0},
		}, true},
	} {
		g, began := newGuard(nil), time.Unix(1e9, 0)
		for _, l := range c.lists {
			session := row{"id": "7", "state": l.state, "info": l.info, "time": strconv.Itoa(l.seconds)}
			g.noteWaits(began.Add(l.at), []row{session})
		}
		if got := g.suspectsRead(g.listedAt, began); got != c.yields {
			t.Errorf("%s: the read yields: %v", name, got)
		}
	}
}
