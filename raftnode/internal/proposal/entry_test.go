package proposal

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/solevip/solevip/arbiter"
)

var someBeat = arbiter.Encode(arbiter.Beat{Boot: arbiter.Boot{Node: "db1"}, Seen: 7})

// asParsed fails unless an entry means the same to releases that only parse it. With a space in front it can't be cut.
func asParsed(t *testing.T, entry []byte) ([]Item, []arbiter.Command) {
	t.Helper()
	items, commands, err := DecodeEntry(entry)
	wantItems, want, wantErr := DecodeEntry(append([]byte(" "), entry...))
	if (err == nil) != (wantErr == nil) || !cmp.Equal(commands, want) || !cmp.Equal(items, wantItems, cmpopts.IgnoreFields(Item{}, "Command")) {
		t.Fatalf("%q is %v (%v), and parsed %v (%v)", entry, commands, err, want, wantErr)
	}
	return items, commands
}

func FuzzEntryIsCutAsItIsParsed(f *testing.F) {
	entry, _ := EncodeEntry(Item{Tenant: Own, Command: someBeat}, Item{Tenant: "c1", Command: someBeat})
	if len(cutEntry(entry)) != 2 {
		f.Fatalf("%q can't be cut", entry)
	}
	f.Add(entry)
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someBeat) + `,"space":"b"}]`))
	f.Add([]byte("[\n" + `{"space":"a","command":` + string(someBeat) + "},\n]"))
	f.Fuzz(func(t *testing.T, entry []byte) { asParsed(t, entry) })
}

func FuzzACommandStaysInItsSpace(f *testing.F) {
	f.Add(someBeat)
	f.Add([]byte(`{"kind":"beat","body":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + `,"body":{}}`))
	f.Add([]byte("{\"kind\":\"beat\",\n\"body\":{}}"))
	f.Add([]byte(string(someBeat) + "},\n" + `{"space":"other","command":` + string(someBeat)))
	f.Fuzz(func(t *testing.T, command []byte) {
		want, err := arbiter.Decode(command)
		if err != nil {
			return
		}
		for _, space := range []string{"mine", `ü"`} {
			entry, _ := EncodeEntry(Item{Tenant: space, Command: command})
			if items, got := asParsed(t, entry); len(got) != 1 || items[0].Tenant != space || !cmp.Equal(got[0], want) {
				t.Fatalf("%q is read as %v", entry, got)
			}
		}
	})
}
