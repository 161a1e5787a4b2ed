package main

import (
	"testing"

	"github.com/solevip/solevip/api"
)

func TestFailedShootCanBeRepeated(t *testing.T) {
	checks := []api.DeviceCheck{{Level: 1, Error: "the node kept running", NeedsShoot: true}}
	if plain, shoot := usable(checks, false), usable(checks, true); plain || !shoot {
		t.Errorf("usable without --shoot: %v; with it: %v", plain, shoot)
	}
}
