package good

import (
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestQuick(t *testing.T) {
	t.Run("one", func(t *testing.T) { t.Log("output of a test that passes") })
	t.Run("two", func(*testing.T) {})
}

func TestQuickLacksAProgram(t *testing.T) { need.Programs(t, "no-such-program") }

func TestLab(t *testing.T) { tier.Lab(t) }

func TestLabLacksAProgram(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "no-such-program")
}

func TestLong(t *testing.T) { tier.Long(t) }
