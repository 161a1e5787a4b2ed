package main

import (
	"testing"

	"github.com/solevip/solevip/api"
)

func TestFenceTestBlamesOnlyDevicesThatFail(t *testing.T) {
	const (
		unrecorded = "a fence device of db2 responds, but its identity was not recorded"
		broken     = "no level of db2's fence devices works"
	)
	noQuorum := api.DeviceCheck{Level: 1, Recorded: "not recorded", Error: "no quorum"}
	for name, c := range map[string]struct {
		checks []api.DeviceCheck
		want   string
	}{
		"the ledger is unavailable":       {[]api.DeviceCheck{noQuorum}, unrecorded},
		"and another level fails":         {[]api.DeviceCheck{noQuorum, {Level: 2, Error: "timeout"}}, unrecorded},
		"and a device of its level fails": {[]api.DeviceCheck{noQuorum, {Level: 1, Error: "timeout"}}, broken},
		"the only device fails":           {[]api.DeviceCheck{{Level: 1, Error: "timeout"}}, broken},
	} {
		if got := fenceTestFailure("db2", c.checks).Error(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
