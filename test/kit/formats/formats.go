// Package formats checks that a package still reads and writes the JSON of the previous release.
//
// A package's file in testdata has a sample of each type that it stores or sends. The release's own
// code encoded those, with every field set. Never rewrite such a file: a failure means that a disk
// would not open, or that two releases would misunderstand each other.
package formats

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Check decodes each sample of release 0.5.0 into the pointer with its name, and encodes it again.
// The JSON must be the same. Only keys with a zero value may have been added.
func Check(t *testing.T, pointers map[string]any) {
	t.Helper()
	text, err := os.ReadFile("testdata/formats-0.5.0.json")
	if err != nil {
		t.Fatal(err)
	}
	var samples map[string]json.RawMessage
	if err := json.Unmarshal(text, &samples); err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		if err := json.Unmarshal(samples[name], pointers[name]); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		encoded, err := json.Marshal(pointers[name])
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		was, is := parse(t, samples[name]), parse(t, encoded)
		dropAddedKeys(was, is)
		if diff := cmp.Diff(was, is); diff != "" {
			t.Errorf("the format of %s has changed (-0.5.0 +now):\n%s", name, diff)
		}
	}
}

func parse(t *testing.T, text []byte) (value any) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// dropAddedKeys removes the keys that only the new JSON has, if their values are zero.
func dropAddedKeys(was, is any) {
	switch is := is.(type) {
	case map[string]any:
		was, _ := was.(map[string]any)
		for key, value := range is {
			if old, had := was[key]; had {
				dropAddedKeys(old, value)
			} else if value == nil || reflect.ValueOf(value).IsZero() {
				delete(is, key)
			}
		}
	case []any:
		was, _ := was.([]any)
		for i := range min(len(was), len(is)) {
			dropAddedKeys(was[i], is[i])
		}
	}
}
