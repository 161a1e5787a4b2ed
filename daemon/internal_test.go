package daemon

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
)

func TestDecisionsAreToldWithoutReadingsOfTheClock(t *testing.T) {
	text := describe(40*time.Hour, claim.Bind{})
	if strings.Contains(text, "until") || !strings.Contains(text, "for ") {
		t.Errorf("%q", text)
	}
}

func TestIdentityOutlivesTheProcessAndNotTheState(t *testing.T) {
	dir := t.TempDir()
	first, err := Identity("db1", dir, "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	again, err := Identity("db1", dir, "boot-1")
	if err != nil || again != first {
		t.Errorf("a restart is %v, %v, want %v", again, err, first)
	}
	other, err := Identity("db1", t.TempDir(), "boot-1")
	if err != nil || other == first || other.Kernel != "boot-1" {
		t.Errorf("with another state directory it is %v, %v", other, err)
	}
	if real, err := Identity("db1", dir, ""); err != nil || real.Kernel == "" {
		t.Errorf("the kernel's own: %v, %v", real, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "incarnation.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Identity("db1", dir, ""); err == nil || !strings.Contains(err.Error(), "delete it") {
		t.Errorf("a damaged file: %v", err)
	}
}

// TestCommandsThatTellWhenAreStamped takes one of every kind: a new one that has a time gets it, too.
func TestCommandsThatTellWhenAreStamped(t *testing.T) {
	for _, c := range []arbiter.Command{
		arbiter.Intent{}, arbiter.Clear{}, arbiter.Report{}, arbiter.Attest{}, arbiter.Identify{}, arbiter.Order{}, arbiter.Maintain{}, arbiter.Unfence{}, arbiter.Revive{},
		arbiter.Witness{}, arbiter.Cycle{}, arbiter.Cycled{},
	} {
		if got := stamp(c); reflect.TypeOf(got) != reflect.TypeOf(c) || reflect.ValueOf(got).FieldByName("At").Int() == 0 {
			t.Errorf("%T came out as %T, %+v", c, got, got)
		}
	}
	beat := arbiter.Beat{Boot: arbiter.Boot{Node: "db1"}}
	if got := stamp(beat); !reflect.DeepEqual(got, beat) {
		t.Errorf("a beat, which has no time, came out as %+v", got)
	}
}

// An operator's request may come between a record and its delivery: it must not quote a beat that nobody watched.
func TestABeatIsNotedWithItsRecord(t *testing.T) {
	l := ledger{ttl: 3 * time.Second, pulses: claim.Pulses{}}
	beat := func(n uint64) arbiter.Record {
		return arbiter.Record{Index: n, Nodes: map[string]arbiter.Node{"db2": {Boot: arbiter.Boot{Node: "db2"}, Beat: n}}}
	}
	l.learn(time.Second, beat(1))
	l.learn(time.Minute, beat(2))
	if at := l.silentAt("db2"); at < time.Minute {
		t.Errorf("silent at %v, and it beat at 1m", at)
	}
	if l.learn(time.Hour, beat(1)) || l.record.Index != 2 || l.renews(time.Hour, "db2") {
		t.Error("an older record that comes late is news")
	}
}

// A node runs, and is suspected of a boot before this one and of a former daemon of this one. The status says that the first can be
// confirmed, and it must be the one that is meant.
func TestTheBootThatCanBeConfirmedIsMeant(t *testing.T) {
	boot := func(kernel, incarnation string) arbiter.Boot {
		return arbiter.Boot{Node: "db1", Kernel: kernel, Incarnation: incarnation}
	}
	v := &view{ledger: ledger{record: arbiter.Record{Groups: map[string]arbiter.Group{
		"db": {Suspect: boot("k2", "i2")}, "web": {Suspect: boot("k1", "i1")}, "mail": {Suspect: boot("k2", "i2")},
	}}}}
	for range 50 { // a map has no order
		if got := v.suspectOf("db1", boot("k2", "i3")); got != boot("k1", "i1") {
			t.Fatalf("%v is meant", got)
		}
	}
}
