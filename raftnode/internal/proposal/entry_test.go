package proposal

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/solevip/solevip/arbiter"
)

var (
	beat     = arbiter.Beat{Boot: arbiter.Boot{Node: "db1", Kernel: "k", Incarnation: "i"}, Seen: 7}
	someBeat = arbiter.Encode(beat)
)

// All releases must read both layouts: they are on disks, and mixed during a rolling upgrade.
const (
	beatJSON     = `{"kind":"beat","body":{"boot":{"node":"db1","kernel":"k","incarnation":"i"},"seen":7}}`
	compactEntry = `[{"command":` + beatJSON + `},{"space":"shop","command":` + beatJSON + `}]`
	entryInLines = "[\n" + `{"space":"","command":` + beatJSON + "},\n" + `{"space":"shop","command":` + beatJSON + `}]`
)

func TestTheEntryFormatIsStable(t *testing.T) {
	want := []Item{{Own, someBeat}, {"shop", someBeat}}
	if got, err := EncodeEntry(want...); string(got) != entryInLines {
		t.Errorf("written as %s, %v", got, err)
	}
	for _, entry := range []string{compactEntry, entryInLines} {
		items, commands := asParsed(t, []byte(entry))
		if !cmp.Equal(items, want) || !cmp.Equal(commands, []arbiter.Command{beat, beat}) {
			t.Errorf("%s is read as %s, %v", entry, items, commands)
		}
	}
}

func TestAnEntryIsReadWholeOrNotAtAll(t *testing.T) {
	for name, rest := range map[string]string{
		"an unknown field":   `{"urgent":true,"command":` + beatJSON + `}]`,
		"an unknown command": `{"command":{"kind":"teleport","body":{}}}]`,
		"cut short":          `{"command":`,
	} {
		if _, commands, err := DecodeEntry([]byte(`[{"command":` + beatJSON + `},` + rest)); err == nil || commands != nil {
			t.Errorf("%s: %v, %v", name, commands, err)
		}
	}
}

// asParsed decodes an entry, and fails unless a release that only parses JSON reads the same. A
// leading blank forces the parser.
func asParsed(t *testing.T, entry []byte) ([]Item, []arbiter.Command) {
	t.Helper()
	items, commands, err := DecodeEntry(entry)
	wantItems, want, wantErr := DecodeEntry(append([]byte(" "), entry...))
	if (err == nil) != (wantErr == nil) || !cmp.Equal(commands, want) || !cmp.Equal(items, wantItems, cmpopts.IgnoreFields(Item{}, "Command")) {
		t.Fatalf("%q is %v (%v), and parsed %v (%v)", entry, commands, err, want, wantErr)
	}
	return items, commands
}

func FuzzEntryIsSplitAsItIsParsed(f *testing.F) {
	entry, _ := EncodeEntry(Item{Tenant: Own, Command: someBeat}, Item{Tenant: "c1", Command: someBeat})
	if len(splitEntry(entry)) != 2 {
		f.Fatalf("%q can't be split", entry)
	}
	f.Add(entry)
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someBeat) + `,"space":"b"}]`))
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someBeat) + "},\n]"))
	f.Fuzz(func(t *testing.T, entry []byte) { asParsed(t, entry) })
}

func FuzzACommandStaysWithItsTenant(f *testing.F) {
	f.Add(someBeat)
	f.Add([]byte(`{"kind":"beat","body":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + `,"body":{}}`))
	f.Add([]byte("{\"kind\":\"beat\",\n\"body\":{}}"))
	f.Add([]byte(string(someBeat) + "},\n" + `{"space":"other","command":` + string(someBeat)))
	f.Fuzz(func(t *testing.T, command []byte) {
		want, err := arbiter.Decode(command)
		if err != nil {
			return
		}
		for _, tenant := range []string{"mine", `ü"`} {
			entry, _ := EncodeEntry(Item{Tenant: tenant, Command: command})
			if items, got := asParsed(t, entry); len(got) != 1 || items[0].Tenant != tenant || !cmp.Equal(got[0], want) {
				t.Fatalf("%q is read as %v", entry, got)
			}
		}
	})
}
