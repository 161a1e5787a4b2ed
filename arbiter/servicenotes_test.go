package arbiter

import "testing"

func FuzzServiceNotes(f *testing.F) {
	f.Add("g\tstray\ng/start\t5\ng/stop\t520\ng/stopped\t7\n")
	f.Add("g/start\t-1\ng/stop\t99999999999999999999999\n")
	f.Fuzz(func(t *testing.T, text string) {
		notes := Node{Probes: text}.ServiceNotes("g")
		again := Node{Probes: notes.Lines("g")}
		if again.ServiceNotes("g") != notes || again.Probe("g") != "" || notes.ExtraStart < 0 || notes.ExtraStop < 0 {
			t.Errorf("%+v is written as %q", notes, again.Probes)
		}
	})
}
