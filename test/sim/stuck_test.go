package sim

import (
	"time"

	"github.com/solevip/solevip/internal/host/proc"
)

// withStuckHooks is a world in which hooks hang in the kernel, past their time-out and their daemon.
func withStuckHooks(p *Plan) {
	p.StuckHooks, p.Reloads = 15, true
	p.Mostly = []int{0, restart}[p.Seed%2]
}

// stick has a hook hang in a system call, and returns for how long. Nothing but the end of the
// machine ends the call sooner, and that of a promote hook starts the service when it returns.
func (n *Node) stick(group, stage string) time.Duration {
	w, s, ended := n.w, n.service(group), make(chan struct{})
	long := hookLimit + w.between(time.Millisecond, 20*time.Second)
	w.log("%s: the %s hook of %s hangs in the kernel for %v", n.name, stage, group, long)
	n.stuck.Store(group, &proc.Hanging{Ended: ended, Processes: "process 7 (" + stage + ")"})
	w.after(long, func() {
		if n.services[group] != s {
			return // the machine has ended since
		}
		w.log("%s: the call of the %s hook of %s returns", n.name, stage, group)
		s.mayRun = s.mayRun || stage == "promote"
		n.stuck.Delete(group)
		close(ended)
	})
	return long
}

// stuckHook is the hook of a group that hangs in the kernel, or nil.
func (n *Node) stuckHook(group string) *proc.Hanging {
	found, _ := n.stuck.Load(plain(group))
	stuck, _ := found.(*proc.Hanging)
	return stuck
}

// hooksEnded is G2 for killed hooks: while one exists, no other one runs, and the group isn't clean.
func (a *Audit) hooksEnded(n *Node, group, does string) {
	if stuck := n.stuckHook(group); stuck != nil {
		a.w.fail("G2", "%s %s %s, and %s still exists", n.name, does, group, stuck.Processes)
	}
}
