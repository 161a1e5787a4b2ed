package arbiter

import (
	"fmt"
	"time"
)

// Watchdog is a device that resets a machine unless it is fed, as the boot that armed it told: it is
// fed only while its lease covers it. The zero value is none.
type Watchdog struct {
	Device    string `json:"device,omitempty"` // what its driver calls itself: for people
	TimeoutMS int64  `json:"timeout_ms,omitempty"`
	// Hard says that it runs on when the daemon is killed and when the kernel hangs. A timer of the kernel's
	// own, and a device that stops when its file is closed, does not, and proves nothing.
	Hard bool `json:"hard,omitempty"`
}

// Armed reports whether there is one.
func (w Watchdog) Armed() bool { return w.TimeoutMS > 0 }

// Timeout is how long after it was last fed it resets the machine.
func (w Watchdog) Timeout() time.Duration { return time.Duration(w.TimeoutMS) * time.Millisecond }

// Proves reports whether a machine with it that doesn't beat any more is one that was reset.
func (w Watchdog) Proves() bool { return w.Armed() && w.Hard }

// MaxWatchdog bounds a watchdog's timeout: none that is usable beside the longest ttl takes longer.
const MaxWatchdog = time.Minute

// maxDevice bounds what a driver calls itself.
const maxDevice = 64

// Arm says what watchdog a boot has armed; a zero one says that it will be stopped. It counts as a
// beat, and is stale when there was any other since Seen: one that was long under way says nothing
// about a device that was stopped meanwhile.
type Arm struct {
	Boot     Boot     `json:"boot"`
	Seen     uint64   `json:"seen"` // the boot's own beat
	Watchdog Watchdog `json:"watchdog,omitzero"`
}

// Actor is the node in whose name the command acts.
func (c Arm) Actor() string { return c.Boot.Node }

func (c Arm) String() string {
	if !c.Watchdog.Armed() {
		return fmt.Sprintf("arm %v with no watchdog seen=%d", c.Boot, c.Seen)
	}
	soft := " soft"
	if c.Watchdog.Hard {
		soft = ""
	}
	return fmt.Sprintf("arm %v with watchdog %v%s seen=%d", c.Boot, c.Watchdog.Timeout(), soft, c.Seen)
}

func (c Arm) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	n := r.Nodes[c.Boot.Node]
	switch {
	case c.Watchdog.TimeoutMS < 0 || c.Watchdog.Timeout() > MaxWatchdog:
		return r, refuse(Unacceptable, "a watchdog of %v is not between 0s and %v", c.Watchdog.Timeout(), MaxWatchdog)
	case len(c.Watchdog.Device) > maxDevice:
		return r, refuse(Unacceptable, "%d bytes are too many for the name of a watchdog", len(c.Watchdog.Device))
	case !c.Watchdog.Armed() && c.Watchdog != Watchdog{}:
		return r, refuse(Unacceptable, "a watchdog needs a timeout")
	case n.Renewals != c.Seen:
		return r, refuse(Stale, "%v has renewed its lease in the meantime (renewal %d, now %d)", c.Boot, c.Seen, n.Renewals)
	}
	n = r.renewed(n, true)
	n.Watchdog = c.Watchdog
	return r.withNode(c.Boot.Node, n), nil
}

// assume agrees that a suspect's watchdog has reset it. That enough time passed is for the challenger
// to have watched; that nothing came of the suspect meanwhile is compared here.
func (c Clear) assume(r Record) (Record, error) {
	g, err := holds(r, c.Boot, c.Group, c.Epoch)
	n := r.Nodes[c.Suspect.Node]
	switch {
	case err != nil:
		return r, err
	case g.Suspect != c.Suspect || g.Suspect.IsZero():
		return r, refuse(Stale, "the previous holder of %s is %v, not %v", c.Group, g.Suspect, c.Suspect)
	case n.Boot != c.Suspect:
		return r, refuse(Unacceptable, "nothing is known of the watchdog of %v (the newest boot of %s is %v)", c.Suspect, c.Suspect.Node, n.Boot)
	case n.Renewals != c.Seen:
		return r, refuse(Stale, "%v is still running: it has just renewed its lease (renewal %d, now %d)", c.Suspect, c.Seen, n.Renewals)
	case !n.Watchdog.Proves():
		return r, refuse(Unacceptable, "%v had no usable watchdog at its last lease renewal", c.Suspect)
	case !g.Accept.Takes(WatchdogAssumed):
		return r, refuse(Unacceptable, "%s does not accept %s", c.Group, WatchdogAssumed)
	case n.Successors.Exclude(c.Boot.Node):
		return r, noSuccessor(c.Boot.Node, n.Successors)
	}
	f := Fence{
		Target: c.Suspect, By: c.Boot, Group: c.Group, Epoch: c.Epoch, State: FenceOff, Method: "watchdog " + n.Watchdog.Device,
		Outcome: "off", Evidence: WatchdogAssumed, Detail: c.Detail, Reason: g.Unclean.Of(c.Suspect.Node), At: c.At,
	}
	if open, is := r.OpenFence(c.Suspect.Node); is && open.By == c.Boot && open.Target == c.Suspect {
		r = r.withFence(f)
	} else {
		r = r.withEntry(f) // another node's shot goes on: its groups may not accept this
	}
	return r.dead(c.Suspect, WatchdogAssumed), nil
}
