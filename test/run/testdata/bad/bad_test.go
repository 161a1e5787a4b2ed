package bad

import (
	"os"
	"testing"
)

func TestFails(t *testing.T) { t.Run("row", func(t *testing.T) { t.Error("the wrong value") }) }

func TestSkips(t *testing.T) { t.Skip() }

func TestExits(t *testing.T) {
	t.Log("the last output")
	os.Exit(3)
}
