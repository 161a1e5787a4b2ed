package claim

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// assumes reports whether the suspect's own watchdog can be evidence, and from when on: when its
// beat has stood still for as long as a challenger watches, and then for the watchdog's time and a
// margin. Promises feed it, too, so only an heir can tell, and counts from its last one.
func (f *facts) assumes() (at time.Duration, may bool) {
	p, known := f.pulses[f.group.Suspect.Node]
	may = known && p.Node.Boot == f.group.Suspect && p.Node.Watchdog.Proves() && f.group.Accept.Takes(arbiter.WatchdogAssumed) && !p.Node.Successors.Exclude(f.cfg.Self.Node)
	timeout := p.Node.Watchdog.Timeout()
	return f.expiresAt(f.group.Suspect.Node) + timeout + timeout*driftPercent/100 + f.cfg.Margin, may
}

// assume proposes that the suspect's watchdog has reset it.
func (f *facts) assume() Action {
	n := f.rec.Nodes[f.group.Suspect.Node]
	return f.clearSuspect(arbiter.Clear{
		Evidence: arbiter.WatchdogAssumed, Seen: n.Renewals,
		Detail: fmt.Sprintf("no lease renewal since number %d, and the watchdog's timeout is %v", n.Renewals, n.Watchdog.Timeout()),
	})
}
