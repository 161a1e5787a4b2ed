package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
)

// verifyPause is the time between the two readings of a proof.
const verifyPause = 500 * time.Millisecond

// offReadings is what a fencer has read of a boot's power.
type offReadings struct {
	since time.Duration // the first "off" after the last "on"; 0: none
	twice bool          // another followed it after the pause
}

func (a *Audit) readPower(p *Process, s fence.Shot, off bool) {
	key := reading{p.boot, s.Boot}
	r := a.offs[key]
	switch {
	case !off:
		r.since = 0
	case r.since == 0:
		r.since = a.w.now
	case a.w.now-r.since >= verifyPause*98/100: // by a fast clock
		r.twice = true
	}
	a.offs[key] = r
}

// readTwice is that verified power-off rests on two readings, also if one was made ahead of the fence.
func (a *Audit) readTwice(c arbiter.Clear) {
	if !a.offs[reading{c.Boot, c.Suspect.String()}].twice {
		a.w.fail("G2", "%v clears %v without two readings of off, %v apart", c.Boot, c.Suspect, verifyPause)
	}
}
