package systemctl

import (
	"slices"
	"testing"
)

const twoUnits = `Id=a.service
After=b.service "system-a\\x2db.slice"

Job=
Id=b.service
`

func TestParse(t *testing.T) {
	all, err := parse(twoUnits, 2)
	if err != nil || all[1]["Id"] != "b.service" || !slices.Equal(all[0].List("After"), []string{"b.service", `system-a\x2db.slice`}) {
		t.Errorf("got %v, %v", all, err)
	}
	if _, err := parse("", 1); err == nil { // as in a chroot, where systemctl does nothing and succeeds
		t.Error("no answer counts as an answer")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(twoUnits, 2)
	f.Fuzz(func(t *testing.T, out string, units int) {
		all, err := parse(out, units)
		if err == nil && len(all) != units {
			t.Errorf("%d units, want %d", len(all), units)
		}
		for _, p := range all {
			p.List("After")
		}
	})
}
