package control

import (
	"testing"

	"github.com/solevip/solevip/internal/db/proof"
)

func TestLagBytes(t *testing.T) {
	in := func(file, at uint64) proof.Offset { return proof.Offset{File: file, Byte: at} }
	wal := proof.Position{At: in(0, 900)}
	binlog := proof.Position{At: in(7, 50), Sizes: []uint64{1000, 300}}
	for name, row := range map[string]struct {
		primary      proof.Position
		at, received proof.Offset
		want         uint64
		known        bool
	}{
		"caught up":                    {wal, in(0, 900), in(0, 900), 0, true},
		"not received":                 {wal, in(0, 100), in(0, 100), 800, true},
		"beyond the primary's reading": {wal, in(0, 950), in(0, 0), 0, true},
		"received since that reading":  {wal, in(0, 950), in(0, 990), 40, true},
		"two files behind":             {binlog, in(5, 100), in(6, 900), 1250, true},
		"only the needed sizes":        {binlog.Since(6), in(6, 100), in(0, 0), 950, true},
		"in a newer file":              {binlog.Since(8), in(8, 10), in(8, 30), 20, true},
		"in a purged file":             {binlog, in(4, 100), in(7, 50), 0, false},
		"a size was left out":          {binlog.Since(6), in(5, 100), in(0, 0), 0, false},
		"the primary is unknown":       {proof.Position{}, in(0, 100), in(0, 100), 0, false},
		"the replica is unknown":       {wal, in(0, 0), in(0, 0), 0, false},
	} {
		replica := proof.Position{At: row.at, Received: row.received}
		if got, known := lagBytes(row.primary, replica); got != row.want || known != row.known {
			t.Errorf("%s: %d, %t; want %d, %t", name, got, known, row.want, row.known)
		}
	}
}
