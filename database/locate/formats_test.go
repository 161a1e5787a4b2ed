package locate

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"found": new(Found),
	})
}
