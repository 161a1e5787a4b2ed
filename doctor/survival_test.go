package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestTTLOfAVirtualMachine(t *testing.T) {
	for _, row := range []struct {
		ttl    time.Duration
		fenced bool
		level  Level
		says   string
	}{
		{3 * time.Second, true, Warning, "gets the holder fenced; set ledger.ttl: 10s"},
		{3 * time.Second, false, Warning, "moves this node's groups"},
		{10 * time.Second, true, OK, "is 10s"},
	} {
		if f := PauseTolerance(row.ttl, row.fenced); f.Level != row.level || !strings.Contains(f.Text(), row.says) {
			t.Errorf("got %+v, want %+v", f, row)
		}
	}
}
