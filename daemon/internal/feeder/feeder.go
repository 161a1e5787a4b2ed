// Package feeder arms, feeds and stops the node's watchdog as [claim.Watchdog] decides, and logs
// the result. It never decides to feed by itself.
package feeder

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/sysclock"
)

// Device has the methods of daemon.Watchdog.
type Device interface {
	Open() (claim.Device, error)
	Feed() error
	Close() error
}

// Feeder connects the watchdog's machine with its device. Only the event loop uses it. A nil Feeder
// stands for a node without a watchdog, and does nothing.
type Feeder struct {
	machine *claim.Watchdog
	device  Device
	groups  iter.Seq2[string, *claim.Machine]
	mailbox *mailbox.Mailbox
	log     *slog.Logger
	changed func()

	logged  claim.WatchdogView
	need    claim.Need // cached, because computing it looks at every group
	current bool       // no group has made a step since then
}

// New returns a feeder. groups yields the machines of the protected groups by name. changed is
// called in the loop when the watchdog's state has changed.
func New(machine *claim.Watchdog, device Device, groups iter.Seq2[string, *claim.Machine], m *mailbox.Mailbox, log *slog.Logger, changed func()) *Feeder {
	return &Feeder{machine: machine, device: device, groups: groups, mailbox: m, log: log, changed: changed}
}

// GroupStepped notes that the groups may need something else now.
func (f *Feeder) GroupStepped() {
	if f != nil {
		f.current = false
	}
}

// Tend passes the groups' needs to the watchdog, and the watchdog's state to the session. It
// reports whether the session has news for the ledger. The loop calls it in every turn.
func (f *Feeder) Tend(now time.Duration, session *claim.Session, ending bool) (news bool) {
	if f == nil {
		return false
	}
	unreported := session.Untold()
	if !f.current || f.need.Untold != unreported || f.need.Ending != ending {
		f.need, f.current = f.groupsNeed(unreported, ending), true
	}
	f.Step(now, f.need)
	return session.Tell(f.machine.Tells())
}

// groupsNeed is what the groups ask of the watchdog.
func (f *Feeder) groupsNeed(unreported, ending bool) claim.Need {
	need := claim.Need{Untold: unreported, Ending: ending}
	for name, m := range f.groups {
		permit, some, hung := m.Grip()
		need.Permit, need.Grip = need.Permit || permit, need.Grip || some
		if hung {
			need.Hung = name
		}
	}
	return need
}

// Step hands an event to the watchdog's machine. The actions run outside of the loop, because a
// driver may be slow.
func (f *Feeder) Step(now time.Duration, e claim.Event) {
	if f == nil {
		return
	}
	for _, a := range f.machine.Step(now, e) {
		f.mailbox.Go(func(context.Context) {
			e := perform(f.device, a)
			f.mailbox.Post(func(now time.Duration) { f.Step(now, e) })
		})
	}
	if f.report() {
		f.changed()
	}
}

func perform(d Device, a claim.Action) claim.Event {
	switch a.(type) {
	case claim.OpenWatchdog:
		device, err := d.Open()
		return claim.Opened{Device: device, Err: err}
	case claim.FeedWatchdog:
		return claim.Fed{Err: d.Feed()}
	case claim.CloseWatchdog:
		return claim.Closed{Err: d.Close()}
	}
	panic(fmt.Sprintf("daemon: unknown action %T", a))
}

// Wake is when the feeder needs the loop's next turn, or [sysclock.Never].
func (f *Feeder) Wake() time.Duration {
	if f != nil {
		if at, ok := f.machine.Wake(); ok {
			return at
		}
	}
	return sysclock.Never
}

// Idle reports whether the daemon can stop without waiting for the watchdog.
func (f *Feeder) Idle() bool { return f == nil || f.machine.Idle() }

// Snapshot returns the watchdog's state, or nil.
func (f *Feeder) Snapshot() *claim.WatchdogView {
	if f == nil {
		return nil
	}
	return new(f.machine.View())
}

// report logs what changed, and reports whether anything did.
func (f *Feeder) report() (changed bool) {
	v, was := f.machine.View(), f.logged
	f.logged = v
	switch {
	case v.Open && !was.Open:
		f.log.Info("watchdog armed", "device", v.Device.Name, "timeout", v.Device.Timeout, "evidence", v.Device.Hard, "stops", v.Device.Stops)
	case !v.Open && was.Open:
		f.log.Info("watchdog stopped", "device", v.Device.Name)
	}
	if v.Trouble != was.Trouble && v.Trouble != "" {
		f.log.Error("watchdog", "error", v.Trouble)
	}
	if v.Starved != was.Starved && v.Starved {
		f.log.Error("the watchdog is not fed, and resets this machine unless that changes", "timeout", v.Device.Timeout, "reason", v.Reason)
	}
	return v != was
}

// LogExit warns if the watchdog is still armed when the daemon ends. Then a group may still be up,
// or the device can't be stopped.
func (f *Feeder) LogExit() {
	if v := f.Snapshot(); v != nil && v.Open {
		f.log.Error("the watchdog is left armed and resets this machine, unless the daemon is restarted in time", "device", v.Device.Name, "timeout", v.Device.Timeout)
	}
}
