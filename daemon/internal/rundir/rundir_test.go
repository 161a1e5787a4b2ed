package rundir

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

func TestAGroupFileIsReplacedEvenIfItsDirectoryIsGone(t *testing.T) {
	d := groupDir{runDir: t.TempDir()}
	defer d.close()
	f := Group{Group: "db", Holder: "db1"}
	for i, change := range []func(){
		func() {},
		func() { f.Deadline, f.Clock = "2026-01-02T03:04:05Z", 17 },
		func() { f.Clock = 5 },
		func() { f.Epoch, f.Left = 2, &Leftover{Addresses: "10.0.0.1"} },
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

func TestAReloadStateIsForTheNextProcessOfThisBoot(t *testing.T) {
	const ttl = 3 * time.Second
	dir, boot := t.TempDir(), arbiter.Boot{Node: "db1", Kernel: "k", Incarnation: "i"}
	if h, err := ReadReloadState(dir, boot, 0, ttl); h != nil || err != nil {
		t.Error("a reload state that nobody wrote is read")
	}
	left := ReloadState{Boot: boot, Clock: int64(time.Minute), Groups: map[string]GroupReloadState{"db": {Down: true}}}
	if err := left.Commit(dir, false); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name  string
		boot  arbiter.Boot
		after time.Duration
		read  bool
	}{
		{"the next process", boot, time.Second, true},
		{"one that comes after the ttl", boot, ttl + 1, false},
		{"one of another boot", arbiter.Boot{Node: "db1", Kernel: "k2", Incarnation: "i"}, time.Second, false},
	} {
		h, err := ReadReloadState(dir, tt.boot, time.Minute+tt.after, ttl)
		if err != nil || (h != nil) != tt.read || h != nil && !h.Groups["db"].Down {
			t.Errorf("%s reads %+v", tt.name, h)
		}
	}
}

func TestAMarkerNeedsARunDirectory(t *testing.T) {
	for dir, kept := range map[string]bool{t.TempDir(): true, "": false} {
		m := Missed(dir, "db")
		err := m.Write("why")
		if text, _ := m.Read(); err != nil || m.Exists() != kept || (text == "why") != kept {
			t.Errorf("in %q: read %q, %v", dir, text, err)
		}
		if err := errors.Join(m.Remove(), m.Remove()); err != nil || m.Exists() {
			t.Errorf("in %q it was not removed: %v", dir, err)
		}
	}
}

// A reload may start another release, so no key may change.
func TestTheFilesKeepTheirKeys(t *testing.T) {
	for text, into := range map[string]any{
		`{"boot":{},"clock_ns":1,"groups":{"db":{"down":true,"told":{"name":"db"}}}}`: &ReloadState{},
		`{"group":"db","epoch":1,"holder":"db1","up":true,"keep":true,"deadline":"","clock_ns":1,"boot":{},
			"addresses":"10.0.0.1","ledger":3,"left":{"protection":"lease","demote":{},"addresses":"10.0.0.1"}}`: &Group{},
	} {
		d := json.NewDecoder(strings.NewReader(text))
		d.DisallowUnknownFields()
		if err := d.Decode(into); err != nil {
			t.Errorf("%T: %v", into, err)
		}
	}
}
