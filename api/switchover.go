package api

import (
	"cmp"
	"fmt"
)

// Cost says what the move did to the former holder; "" for a clean one.
func (a SwitchoverAnswer) Cost() string {
	why := cmp.Or(a.Unclean, "it stopped responding")
	switch a.Evidence {
	case "power-off-verified":
		return fmt.Sprintf("the move cost %s its power: it was fenced, because %s", a.From, why)
	case "watchdog-assumed":
		return fmt.Sprintf("the watchdog of %s reset it during the move, because %s", a.From, why)
	case "expired":
		return fmt.Sprintf("the service may still run on %s, because %s", a.From, why)
	}
	if a.Unclean == "" {
		return ""
	}
	return fmt.Sprintf("the move was held up on %s, because %s", a.From, why)
}
