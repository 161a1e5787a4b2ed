package daemon

import (
	"time"

	"github.com/solevip/solevip/daemon/internal/rundir"
)

// succession is how this process took over from a former one, and how it ends.
type succession struct {
	former    *rundir.Handover // of the process that left for this one; nil when there was none, or it was killed
	leftovers []string         // names the groups that this process only gives back, or has
	trialEnds time.Duration    // when a new file has had its time to have a lease renewed
	ready     bool             // Options.Ready was called

	leaving  *leaving
	left     error // how the work ended with everything left up
	stopping bool
	stopBy   time.Duration
}

// handover is what there is to tell now. Of what was notified only the notices know.
func (v *view) handover(n *notices) rundir.Handover {
	h := rundir.Handover{Boot: v.o.Boot, Clock: int64(v.now), Groups: map[string]rundir.GroupHandover{}}
	for _, g := range v.groups {
		e := rundir.GroupHandover{Down: g.machine.Idle()}
		if n != nil {
			e.Notified = n.groups[g.o.Name]
		}
		h.Groups[g.o.Name] = e
	}
	return h
}
