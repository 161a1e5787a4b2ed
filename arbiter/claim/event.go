package claim

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Event is something that happened, for [Machine.Step] and [Session.Step].
type Event interface{ event() }

// Seen is a record that the ledger pushed. An older one than was seen before changes nothing.
type Seen struct{ Record arbiter.Record }

// Renewed is a committed beat (or registration) of this boot: Sent is the clock's reading from
// before it was sent, Record the ledger as of its commit.
type Renewed struct {
	Sent   time.Duration
	Record arbiter.Record
}

// Wanted says whether this node is fit to hold the group, and if not, why. For protection vrrp it
// is the VRRP machine's wish.
type Wanted struct {
	Up  bool
	Why string
	// Cause is Why with a code and the next step. Where it is set, Why is not used.
	Cause problem.Problem
}

// reason is why the group is not wanted.
func (e Wanted) reason(protection arbiter.Protection) reason {
	switch {
	case e.Cause.Code != "":
		return reasonOf(e.Cause)
	case protection == arbiter.ProtectVRRP:
		return because(problem.ReasonVRRPBackup, e.Why)
	}
	return because(problem.NodeIneligible, e.Why)
}

// Foreign says until when the addresses may be up outside of the ledger, for all that VRRP tells: under another name of the group,
// without a ledger, or with another program. Only who never held the group by the ledger waits for that.
type Foreign struct{ Until time.Duration }

// Proposed is what came of a [Propose]: agreed when Err is nil, agreed to refuse when Err is an
// [arbiter.Refusal], and unknown otherwise. Record is the ledger as of then, when one came back.
type Proposed struct {
	Command arbiter.Command
	Sent    time.Duration
	Record  arbiter.Record
	Err     error
}

// Fenced is what came of a [Fence]. Only Off is proof.
type Fenced struct {
	Suspect arbiter.Boot
	Off     bool
	// Commanded says that a device was told to cut the power, which may have had its effect whatever
	// was read.
	Commanded bool
	Outcome   string // off, not-off, unknown
	Method    string
	Detail    string
	Causes    problem.FenceCauses // why it is not off
}

// PowerOnResult is the result of a [RestorePower].
type PowerOnResult struct {
	Suspect arbiter.Boot
	On      bool
	Method  string
	Detail  string
	// Commanded says that a device was told to switch on: it wasn't just found on.
	Commanded bool
}

// Promoted is the end of a [Promote].
type Promoted struct {
	Err      error
	Database bool // the database server failed, not the hook
	Item     bool // an item of the services failed
}

// Demoted is the end of a [Demote]. Kept says that a planned one was given up, and the service goes on
// as it was.
type Demoted struct {
	Err      error
	Kept     bool
	Database bool // the database server failed, not the hook
	Item     bool // an item of the services failed
	// Remains says that there are items above the addresses, which need a [Stop].
	Remains bool
}

// Stopped is the end of a [Stop]. Without an error, every item was seen stopped.
type Stopped struct{ Err error }

// Stuck says that a process of a promotion or demotion was killed and still exists, so its system
// call may still take effect. It comes before the [Promoted] or [Demoted] of that hook. An empty
// Process says that all of them are gone now; the service may be promoted in either case.
type Stuck struct {
	Process string // for people
}

// Bound is the end of a [Bind].
type Bound struct {
	Permit Permit
	Err    error
}

// Unbound is the end of an [Unbind].
type Unbound struct{ Err error }

// GivenBack says that nothing is left of one of [Config.Left], and that its machine is gone.
type GivenBack struct{ Group string }

// Ticked is nothing but the passing of time, due at [Machine.Wake].
type Ticked struct{}

func (Seen) event()          {}
func (Renewed) event()       {}
func (Wanted) event()        {}
func (Foreign) event()       {}
func (Proposed) event()      {}
func (Fenced) event()        {}
func (PowerOnResult) event() {}
func (Promoted) event()      {}
func (Demoted) event()       {}
func (Stopped) event()       {}
func (Stuck) event()         {}
func (Bound) event()         {}
func (Unbound) event()       {}
func (GivenBack) event()     {}
func (Ticked) event()        {}

// Action is something to do. Every action but [Announce], [Farewell], [CallOff], [EndCommands] and
// [Cancel] is answered by an event when it is done.
type Action interface{ action() }

// Propose a command to the ledger.
type Propose struct{ Command arbiter.Command }

// Fence the suspect: prove that its power is off. The right to shoot ends with [CallOff] or
// [EndCommands].
type Fence struct {
	Group   string
	Suspect arbiter.Boot
	Epoch   uint64
	// Restore says that the machine has probably booted since, so it must be switched on again.
	Restore bool
	// IfOff says that the suspect still has time to reconnect, so only a machine that is off may be fenced.
	IfOff bool
}

// CallOff ends a fence that is under way: the right to shoot is gone.
type CallOff struct{}

// EndCommands ends the right to shoot, but lets the fence go on reading the power.
type EndCommands struct{}

func (EndCommands) action()        {}
func (EndCommands) String() string { return "end the fence's commands, and go on reading" }

// Promote starts what must run before the addresses are up: the items above them, the database and
// the promote hook.
type Promote struct{ Permit Permit }

// Demote stops the items below the addresses, closes the database, and runs the demote hook.
type Demote struct {
	Epoch uint64
	// Planned says that the addresses are still up, and stay so until the hook is done or the
	// permit ends.
	Planned bool
}

// Stop stops the items above the addresses, which are down by now. It follows only a [Demoted] that
// asks for it.
type Stop struct{ Epoch uint64 }

// Cancel ends a promote hook that is under way.
type Cancel struct{}

// Bind brings the addresses up under the permit, or extends them to it.
type Bind struct{ Permit Permit }

// Unbind takes the addresses down.
type Unbind struct{ Epoch uint64 }

// Announce tells the network where the addresses are now.
type Announce struct{ Permit Permit }

// Farewell says that the group was given back, as VRRP's priority 0.
type Farewell struct{ Epoch uint64 }

func (Propose) action()  {}
func (Fence) action()    {}
func (CallOff) action()  {}
func (Promote) action()  {}
func (Demote) action()   {}
func (Stop) action()     {}
func (Cancel) action()   {}
func (Bind) action()     {}
func (Unbind) action()   {}
func (Announce) action() {}
func (Farewell) action() {}

func (a Propose) String() string { return "propose " + a.Command.String() }
func (a Fence) String() string {
	if a.IfOff {
		return fmt.Sprintf("fence %v for %s epoch %d if it is off", a.Suspect, a.Group, a.Epoch)
	}
	return fmt.Sprintf("fence %v for %s epoch %d", a.Suspect, a.Group, a.Epoch)
}
func (CallOff) String() string   { return "call off the fence" }
func (a Promote) String() string { return "promote: " + a.Permit.String() }
func (a Demote) String() string {
	if a.Planned {
		return fmt.Sprintf("demote epoch %d, addresses up", a.Epoch)
	}
	return fmt.Sprintf("demote epoch %d", a.Epoch)
}
func (a Stop) String() string     { return fmt.Sprintf("stop the services of epoch %d", a.Epoch) }
func (Cancel) String() string     { return "cancel the promote hook" }
func (a Bind) String() string     { return "bind: " + a.Permit.String() }
func (a Unbind) String() string   { return fmt.Sprintf("unbind epoch %d", a.Epoch) }
func (a Announce) String() string { return "announce: " + a.Permit.String() }
func (a Farewell) String() string { return fmt.Sprintf("farewell epoch %d", a.Epoch) }
