package dbverify

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
)

func TestATerminalGetsOneLineThatFits(t *testing.T) {
	var out strings.Builder
	m := Meter{To: &out, Width: 36}
	m.Show([]api.VerifyProgress{{Node: "db2"}, {Node: "db3", Percent: 7, TotalObjects: 9}})
	m.Show([]api.VerifyProgress{{Node: "db2", Percent: 5, Objects: 1000, TotalObjects: 20000, TotalBytes: 1}})
	m.Clear()
	m.Clear()
	want := eraseLine + "comparing db2 (starting), db3 7%" +
		eraseLine + "comparing db2 5% (1,000 of 20,000 o" + eraseLine
	if out.String() != want {
		t.Errorf("got %q", out.String())
	}
}

func TestAPipeGetsRareLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		m := Meter{To: &out}
		for range 90 {
			m.ShowLine("waiting")
			m.Clear()
			time.Sleep(time.Second)
		}
		if out.String() != strings.Repeat("waiting\n", 3) {
			t.Errorf("got %q", out.String())
		}
	})
}
