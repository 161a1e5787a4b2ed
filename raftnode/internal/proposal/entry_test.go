package proposal

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/solevip/solevip/arbiter"
)

var (
	renewal     = arbiter.Renew{Boot: arbiter.Boot{Node: "db1", Kernel: "k", Incarnation: "i"}, Seen: 7}
	someRenewal = arbiter.Encode(renewal)
)

// All releases must read both layouts: they are on disks, and mixed during a rolling upgrade.
const (
	renewalJSON  = `{"kind":"beat","body":{"boot":{"node":"db1","kernel":"k","incarnation":"i"},"seen":7}}`
	compactEntry = `[{"command":` + renewalJSON + `},{"space":"shop","command":` + renewalJSON + `}]`
	entryInLines = "[\n" + `{"space":"","command":` + renewalJSON + "},\n" +
		`{"space":"shop","command":` + renewalJSON + `}]`
)

func TestTheEntryFormatIsStable(t *testing.T) {
	want := []Item{{Own, someRenewal}, {"shop", someRenewal}}
	if got, err := EncodeEntry(want...); string(got) != entryInLines {
		t.Errorf("written as %s, %v", got, err)
	}
	for _, entry := range []string{compactEntry, entryInLines} {
		items, commands := asParsed(t, []byte(entry))
		if !cmp.Equal(items, want) || !cmp.Equal(commands, []arbiter.Command{renewal, renewal}) {
			t.Errorf("%s is read as %s, %v", entry, items, commands)
		}
	}
}

func TestAnEntryIsReadWholeOrNotAtAll(t *testing.T) {
	for name, rest := range map[string]string{
		"an unknown field":   `{"urgent":true,"command":` + renewalJSON + `}]`,
		"an unknown command": `{"command":{"kind":"teleport","body":{}}}]`,
		"cut short":          `{"command":`,
	} {
		if _, commands, err := DecodeEntry([]byte(`[{"command":` + renewalJSON + `},` + rest)); err == nil || commands != nil {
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
	entry, _ := EncodeEntry(Item{Tenant: Own, Command: someRenewal}, Item{Tenant: "c1", Command: someRenewal})
	if len(splitEntry(entry)) != 2 {
		f.Fatalf("%q can't be split", entry)
	}
	f.Add(entry)
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someRenewal) + `,"space":"b"}]`))
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someRenewal) + "},\n]"))
	f.Fuzz(func(t *testing.T, entry []byte) { asParsed(t, entry) })
}

func FuzzACommandStaysWithItsTenant(f *testing.F) {
	f.Add(someRenewal)
	f.Add([]byte(`{"kind":"beat","body":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + `,"body":{}}`))
	f.Add([]byte("{\"kind\":\"beat\",\n\"body\":{}}"))
	f.Add([]byte(string(someRenewal) + "},\n" + `{"space":"other","command":` + string(someRenewal)))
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
