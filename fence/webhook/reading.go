package webhook

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/problem"
)

// quoteLimit is how much of an unexpected reading is shown, in bytes.
const quoteLimit = 60

var (
	usualOn = regexp.MustCompile(`(?i)^((power(ed)?[ _-]?)?on|true|1|running|active)$`)
	// noState is what a hub such as Home Assistant reports for a plug that it can't reach.
	noState = regexp.MustCompile(`(?i)^(unavailable|unknown|)$`)
)

// interpret turns a status answer into a power state.
//
// Without status.on, an unfamiliar value may be the device's word for on, so it must not prevent the
// power-off command. It is then returned as on, with a description that is shown in place of "on".
func (d *Device) interpret(answer []byte) (power fence.PowerState, unexpected string, err error) {
	value, off, err := d.isOff.evaluate(answer)
	on := !off && usualOn.MatchString(value)
	if d.isOn != nil {
		on, _ = d.isOn.Match(answer) // An answer that means off may lack its path.
	}
	switch {
	case err != nil:
		return d.unclear(value, err.Error())
	case off && on:
		return d.unclear(value, "both status.off and status.on match")
	case off:
		return fence.PowerOff, "", nil
	case on:
		return fence.PowerOn, "", nil
	case d.isOn != nil, noState.MatchString(value):
		return d.unclear(value, "neither off nor on")
	}
	return fence.PowerOn, d.describe(value, "status.off does not match"), nil
}

func (d *Device) unclear(value, why string) (fence.PowerState, string, error) {
	return fence.PowerUnknown, "", problem.Problem{Code: problem.FenceUnclear, What: d.describe(value, why)}
}

func (d *Device) describe(value, why string) string {
	return fmt.Sprintf("the device reports an unknown power state, %q (%s)", web.Said(strings.NewReader(value), d.secrets, quoteLimit), why)
}

// Unexpected quotes the last reading if it was not off, and not known to mean on.
func (d *Device) Unexpected() string {
	text, _ := d.unexpected.Load().(string)
	return text
}

// Warning is [Device.Unexpected] with its remedy.
func (d *Device) Warning(context.Context) string {
	if text := d.Unexpected(); text != "" {
		return text + "; if that means on, describe it in status.on"
	}
	return ""
}
