package demo

import (
	"io"
	"testing"
)

func TestALostRowFailsTheDemo(t *testing.T) {
	for _, tt := range []struct {
		name   string
		stored map[int]bool
		fails  bool
	}{
		{"all rows are there", map[int]bool{1: true, 3: true}, false},
		{"an unacknowledged row may be there", map[int]bool{1: true, 2: true, 3: true}, false},
		{"it does not make up for a lost one", map[int]bool{1: true, 2: true}, true},
	} {
		c := &client{acknowledged: []int{1, 3}}
		if err := c.verify(printer{io.Discard}, tt.stored); (err != nil) != tt.fails {
			t.Errorf("%s: got %v", tt.name, err)
		}
	}
}
