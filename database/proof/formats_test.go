package proof

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"facts": new(struct {
			Facts
			// Only a node of 0.5.0 that has not found its server sends this. It is ignored.
			NoProver bool `json:"no_prover"`
		}),
	})
}
