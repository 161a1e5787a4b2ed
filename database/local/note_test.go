package local

import "testing"

func TestTheFindingsGoAndReturnWithTheData(t *testing.T) {
	e := Exchange{Data: t.TempDir() + "/data", Vital: "global"}
	findingsAre := func(want, when string) {
		t.Helper()
		if text, err := ReadFindings(e.Data); err != nil || string(text) != want || (text == nil) != (want == "") {
			t.Errorf("%s: %q, %v", when, text, err)
		}
	}
	put(t, "old", e.Data+"/global/control")
	must(t, WriteFindings(e.Data, []byte("own")))

	must(t, e.Begin())
	put(t, "new", e.Fresh()+"/global/control")
	put(t, "of the source", e.Fresh()+"/"+findingsNote)
	must(t, e.Adopt())
	must(t, e.Do())
	findingsAre("", "with the new data")

	must(t, e.Undo())
	findingsAre("own", "when the old data are back")

	must(t, WriteFindings(e.Data, nil))
	findingsAre("", "after their removal")
}
