package lag

import "testing"

func TestBytes(t *testing.T) {
	wal, binlog := Position{At: Offset{0, 900}}, Position{At: Offset{7, 50}, Sizes: []uint64{1000, 300}}
	for name, row := range map[string]struct {
		primary      Position
		at, received Offset
		want         uint64
		known        bool
	}{
		"caught up":                    {wal, Offset{0, 900}, Offset{0, 900}, 0, true},
		"not received":                 {wal, Offset{0, 100}, Offset{0, 100}, 800, true},
		"beyond the primary's reading": {wal, Offset{0, 950}, Offset{}, 0, true},
		"received since that reading":  {wal, Offset{0, 950}, Offset{0, 990}, 40, true},
		"two files behind":             {binlog, Offset{5, 100}, Offset{6, 900}, 1250, true},
		"only the needed sizes":        {binlog.Since(6), Offset{6, 100}, Offset{}, 950, true},
		"in a newer file":              {binlog.Since(8), Offset{8, 10}, Offset{8, 30}, 20, true},
		"in a purged file":             {binlog, Offset{4, 100}, Offset{7, 50}, 0, false},
		"a size was left out":          {binlog.Since(6), Offset{5, 100}, Offset{}, 0, false},
		"the primary is unknown":       {Position{}, Offset{0, 100}, Offset{0, 100}, 0, false},
		"the replica is unknown":       {wal, Offset{}, Offset{}, 0, false},
	} {
		replica := Position{At: row.at, Received: row.received}
		if got, known := Bytes(row.primary, replica); got != row.want || known != row.known {
			t.Errorf("%s: %d, %t; want %d, %t", name, got, known, row.want, row.known)
		}
	}
}
