package reload

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"exec-message": new(execMessage),
		"saved-texts":  new(savedTexts),
	})
}
