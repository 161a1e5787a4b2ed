package api

import (
	"cmp"
	"fmt"
)

// Cost says what the move did to the former holder; "" for a clean one.
func (a SwitchoverAnswer) Cost() string {
	why := cmp.Or(a.Unclean, a.From+" stopped responding")
	switch a.Evidence {
	case "power-off-verified":
		return fmt.Sprintf("%s was fenced (powered off) during the switchover, because %s", a.From, why)
	case "watchdog-assumed":
		return fmt.Sprintf("%s was reset by its watchdog during the switchover, because %s", a.From, why)
	case "expired", "standby-detached":
		return fmt.Sprintf("the service may still run on %s, because %s", a.From, why)
	}
	if a.Unclean == "" {
		return ""
	}
	return fmt.Sprintf("the switchover was delayed on %s, because %s", a.From, why)
}
