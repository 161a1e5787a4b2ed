package examine

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestAReadingOfOffEndsWhenItsNodeRenews(t *testing.T) {
	for renewalAge, off := range map[int64]bool{-1: true, 30_000: true, 500: false} {
		got := knownFences(api.Status{Nodes: []api.Machine{{
			Name: "db1", RenewalAgeMS: renewalAge, FencePathOK: new(true),
			FencePaths: []api.FencePath{{Device: "bmc", OK: true, Power: "off", CheckAgeMS: 20_000}},
		}}})[0]
		if got.Off != off || strings.Contains(got.Found[0], "power off") != off || !got.Works {
			t.Errorf("with a renewal %d ms ago: %+v", renewalAge, got)
		}
	}
}
