package wire

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"agreed":   new(Agreed),
		"beacon":   new(Beacon),
		"error":    new(Error),
		"greeting": new(Greeting),
		"proposal": new(Proposal),
		"reply":    new(Reply),
		"request":  new(Request),
		"welcome":  new(Welcome),
	})
}
