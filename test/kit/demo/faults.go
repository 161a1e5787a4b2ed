package demo

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// Fault is one step of [VIP].
type Fault struct {
	lab.Fault
	key     string        // its name on the command line
	atLeast time.Duration // it lasts longer if the VIP has not moved by then
	text    string        // %s is the holder
}

// faultDuration is long enough for keepalived to react.
const faultDuration = 6 * time.Second

var faults = []Fault{
	{lab.Crash, "power", 0, "%s goes off without warning. Its fence device still works."},
	{lab.SwitchedOver, "switchover", 0, "An operator moves the VIP away from %s with `solevip switchover`."},
	{lab.Stopped, "stop", 0, "The daemon on %s is shut down cleanly."},
	{lab.Killed, "kill", faultDuration, "The daemon on %s dies. The machine keeps running, with the VIP on its interface."},
	{lab.Frozen, "freeze", faultDuration, "The daemon on %s hangs, and could wake up at any time."},
	{lab.Firewalled, "firewall", faultDuration, "A firewall drops the VRRP advertisements of %s. Both servers are healthy."},
}

// FaultNames lists what [Faults] accepts.
func FaultNames() (names []string) {
	for _, f := range faults {
		names = append(names, f.key)
	}
	return names
}

// Faults returns the named faults in their usual order, or all if none is named.
func Faults(names []string) ([]Fault, error) {
	for _, name := range names {
		if !slices.Contains(FaultNames(), name) {
			return nil, fmt.Errorf("fault %q: use %s", name, strings.Join(FaultNames(), ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool {
		return len(names) > 0 && !slices.Contains(names, f.key)
	}), nil
}
