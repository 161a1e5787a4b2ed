package clientlist

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"message": new(message),
		"reply":   new(reply),
	})
}
