package membership

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"admit-answer":   new(admitAnswer),
		"admit-request":  new(admitRequest),
		"change-answer":  new(changeAnswer),
		"change-request": new(changeRequest),
	})
}
