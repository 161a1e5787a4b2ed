package arbiter

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Whatever a peer sends: what can be read survives a round trip, and applying it neither panics
// nor does anything without being a command of a registered boot.
func FuzzDecode(f *testing.F) {
	for _, c := range samples() {
		f.Add(Encode(c))
	}
	f.Add([]byte(`{"kind":"beat","body":null}`))
	f.Add([]byte(`{"kind":"take","body":{"seen":{"epoch":18446744073709551615}}}`))
	f.Add([]byte(`{"kind":"register","body":{"boot":{"node":"\ud800","kernel":"k","incarnation":"i"},"seen":0}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		c, err := Decode(raw)
		if err != nil {
			return
		}
		again, err := Decode(Encode(c))
		if err != nil {
			t.Fatalf("%v can't be read again: %v", c, err)
		}
		if d := cmp.Diff(c, again); d != "" {
			t.Fatalf("%v came back changed:\n%s", c, d)
		}
		r := Record{}
		for _, s := range samples() {
			r, _ = Apply(r, s)
		}
		next, err := Apply(r, c)
		if err != nil && RefusedAs(err) == "" {
			t.Fatalf("%v: %v is no refusal", c, err)
		}
		if broken := promises(r, next, c); broken != "" {
			t.Fatalf("%v: %s:\n%s", c, broken, cmp.Diff(r, next))
		}
	})
}

// Replicas of an older release only parse, and must come to the same ledger.
func FuzzACommandIsCutAsItIsParsed(f *testing.F) {
	a, b := Boot{"a", "k1", "i1"}, Boot{"b", "k2", "i2"}
	for _, c := range []Command{
		Renew{Boot: a, Seen: 1, Down: "d", Ineligible: "u", Servers: "s"},
		Take{"g", a, ProtectFence, "x", "10.0.0.1", "f", "l", Sight{1, b, a, 2}, 3},
		Clear{"g", a, 1, b, Expired, 2, "m", "d", 3, false},
		Release{Group: "g", Boot: a, Epoch: 1, Why: "w", At: 2},
	} {
		body, _ := json.Marshal(c)
		if got := cutCommand(kindOf(c), body); got != c {
			f.Errorf("%s is cut as %#v", body, got)
		}
		f.Add(body)
	}
	for _, odd := range []string{`{"seen":01}`, `{"seen":1e1}`, `{,"seen":1}`, `{"down":"{""unfit":""}`, `{"down":"\u0041"}`, `{"at":9223372036854775808}`, `{}}`, ``} {
		f.Add([]byte(odd))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for kind := range kinds {
			if got := cutCommand(kind, body); got != nil {
				if want, err := (envelope{kind, body}).open(); got != want {
					t.Fatalf("%q is cut as %#v, and parsed as %#v (%v)", body, got, want, err)
				}
			}
		}
	})
}
