package rundir

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"group":        new(Group),
		"reload-state": new(ReloadState),
		"started":      new(Started),
	})
}
