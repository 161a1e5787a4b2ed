package arbiter

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	pointers := map[string]any{
		"envelope":      new(envelope),
		"packed-import": new(packedImport),
		"promotion":     new(Promotion),
		"record":        new(Record),
	}
	for kind, empty := range kinds {
		pointers["command-"+kind] = empty()
	}
	formats.Check(t, pointers)
}
