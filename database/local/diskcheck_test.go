package local

import "testing"

func TestWhenADiskIsFull(t *testing.T) {
	for name, row := range map[string]struct {
		room
		isLow, isFull bool
	}{
		"half of it is free":               {room{free: 5 << 30, size: 10 << 30}, false, false},
		"a twentieth is free":              {room{free: 1 << 30, size: 20 << 30}, true, false},
		"a segment of the log doesn't fit": {room{free: 15 << 20, size: 10 << 30}, true, true},
		"no file can be made":              {room{free: 5 << 30, size: 10 << 30, noInodes: true}, false, true},
		"it tells no size":                 {room{}, false, false},
	} {
		if row.low() != row.isLow || row.full() != row.isFull {
			t.Errorf("%s: low %v, full %v", name, row.low(), row.full())
		}
	}
}
