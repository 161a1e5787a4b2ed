package logincheck

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"facts": new(struct {
			Facts
			// These are no longer sent. Without them, 0.5.0 skips one warning.
			Listen        []string `json:"listen"`
			ListenSetting string   `json:"listen_setting"`
		}),
	})
}
