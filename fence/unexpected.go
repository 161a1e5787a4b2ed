package fence

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// unexpected quotes a device's last reading, if that counted as on only because it did not mean off.
// Such a device gets its commands like one that is on, but it is never reported as on.
func (d *lane) unexpected(power PowerState) string {
	if u, is := d.Device.(interface{ Unexpected() string }); is && power == PowerOn {
		return u.Unexpected()
	}
	return ""
}

// whyNotOff is the error of a level that answers, and is not off some time after the command.
func (r *runner) whyNotOff(l level, after time.Duration) error {
	for _, d := range l.devices {
		if text := d.unexpected(r.last[d]); text != "" {
			return &deviceError{device: d.Name(), err: problem.Problem{Code: problem.FenceUnclear, What: text}}
		}
	}
	return &deviceError{device: r.notOff(l), err: fmt.Errorf("%w %v after the command", errStillOn, after)}
}
