package arbiter

import "testing"

func TestAnImportAfterAnEraGivesOutNoEpochOfIt(t *testing.T) {
	backup := Record{Groups: map[string]Group{"old": {Epoch: 2<<32 + 7}, "young": {Epoch: 3}}}
	first := Imported(backup, "i1")
	if got := first.After(backup.Era()); got.Groups["old"].Epoch != 3<<32+7 || got.Groups["young"].Epoch != 1<<32+3 {
		t.Errorf("the first import has %+v", got.Groups)
	}
	for name, g := range Imported(backup, "i2").After(first.Era()).Groups {
		if g.Epoch < 4<<32 {
			t.Errorf("the second import has %s at epoch %d", name, g.Epoch)
		}
	}
}
