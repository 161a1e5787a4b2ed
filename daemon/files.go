package daemon

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// wallClock is the wall clock's reading when so much time will have passed.
func wallClock(left time.Duration) string { return time.Now().Add(left).Format(time.RFC3339Nano) }

// writeFile has a group's file written. With hundreds of groups a file for each beat would be most
// of what the daemon does, so a later deadline alone waits until half of the ttl is left of the one
// that is written, unless the daemon leaves.
func (g *group) writeFile(v *view, w *rundir.Writer, leaves bool) {
	if w == nil || !g.o.Member {
		return
	}
	is := g.machine.View()
	lease := g.o.Protection != arbiter.ProtectVRRP
	if !lease {
		is.Deadline = 0
	}
	left := v.leftover(g)
	f := rundir.Group{
		Group: g.o.Name, Epoch: is.Group.Epoch, Holder: is.Group.Holder.Node, Up: is.Role == claim.Holder, Keep: is.Keeps,
		Clock: int64(is.Deadline), Boot: v.o.Boot, Addresses: is.Addresses, Ledger: v.record.Version, Left: left,
	}
	if !leaves && g.filed.Covers(f, v.now+v.o.TTL/2) {
		return
	}
	g.filed = f
	if is.Deadline > 0 {
		f.Deadline = wallClock(is.Deadline - v.now)
	}
	w.PutGroup(f)
}
