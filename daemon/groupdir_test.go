package daemon

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

func TestAPatchedFileIsTheOneThatWouldBeWrittenWhole(t *testing.T) {
	d := groupDir{runDir: t.TempDir(), written: map[string]*fileText{}}
	defer d.close()
	f := groupFile{Group: "db", Holder: deadlineField + clockField + "0"}
	for i, change := range []func(){
		func() {},
		func() { f.Deadline, f.Clock = wallClock(time.Second), 17 },
		func() { f.Clock = 5 },
		func() { f.Epoch, f.Left = 2, &leftover{Addresses: "10.0.0.1"} },
		func() { f.Deadline, f.Clock, f.Left = "", 0, nil },
		func() { os.RemoveAll(d.runDir) },
	} {
		change()
		err := d.write(f)
		got, _ := os.ReadFile(groupPath(d.runDir, "db"))
		if want, _ := json.MarshalIndent(f, "", "  "); err != nil || string(got) != string(want)+"\n" {
			t.Errorf("after change %d: %v\n%s\nwant\n%s", i, err, got, want)
		}
	}
}
