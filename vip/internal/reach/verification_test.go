package reach

import "testing"

func TestVerification(t *testing.T) {
	// A letter is a round: both addresses got a reply, only the own one, or none.
	for _, row := range []struct {
		name, rounds string
		over, fails  bool
		alarms       int
	}{
		{"the gateway has learnt", "b", true, false, 0},
		{"it learns from the second burst", "ooob", true, false, 0},
		{"it answers no pings", "nnnn", true, false, 0},
		{"it doesn't learn", "oooooo", false, true, 1},
		{"and then falls silent", "oooonnnnn", false, true, 1},
		{"it learns at last", "ooooob", true, false, 1},
	} {
		var v Verification
		alarms := 0
		for _, r := range row.rounds {
			if v.record(r == 'b', r != 'n') {
				alarms++
			}
		}
		if v.Done() != row.over || v.fails() != row.fails || alarms != row.alarms {
			t.Errorf("%s: %+v, %d alarms", row.name, v, alarms)
		}
	}
}
