// Package fence switches a node's power off, and verifies that it is off.
//
// This folder answers one question: is that machine off? Each kind of power device has a package
// here, and so has the watchdog.
//
// A [Device] controls power. The packages ipmi, redfish, webhook, agent and script provide devices,
// and you can write your own. A [Plan] arranges a node's devices in levels, which [Run] tries in
// order. A level succeeds when each of its devices reports off twice, on fresh connections. A
// [Guesser] may report off when it doesn't know. Its off counts only after it has reported on, and
// accepted the power-off command.
//
// For each level, Run reads the power, sends the command, and reads the power again. A device that
// is already off gets no command, unless its reading is in doubt. Just before each command, Run
// asks the caller's guard whether this node may still fence. It leaves a level as soon as that
// level can't succeed. Run never switches power on.
//
// The package does not decide who may fence whom, or when: package claim does. Package arbiter
// decides which outcomes count as evidence. In this API, a [Shot] is one request to fence a node.
package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Outcome is what is known of a node's power after a fence. Only Off is evidence.
type Outcome int

// The outcomes. Unknown is never folded into NotOff: nobody could look.
const (
	Unknown Outcome = iota
	NotOff          // a device was read, after the last command, and said that power is on
	Off             // proved as the package comment says, or acknowledged by a device with trust_ack
)

func (o Outcome) String() string {
	switch o {
	case Unknown:
		return "unknown"
	case NotOff:
		return "not-off"
	case Off:
		return "off"
	}
	return fmt.Sprintf("Outcome(%d)", int(o))
}

// PowerState is one reading of a device.
type PowerState int

// The readings. PowerUnknown is an answer that says neither.
const (
	PowerUnknown PowerState = iota
	PowerOn
	PowerOff
)

func (s PowerState) String() string {
	switch s {
	case PowerUnknown:
		return "unknown"
	case PowerOn:
		return "on"
	case PowerOff:
		return "off"
	}
	return fmt.Sprintf("PowerState(%d)", int(s))
}

// Shot is one fence: who is shot, by whom, and for what.
type Shot struct {
	Target string // the node to cut off
	Boot   string // its boot, as text
	Node   string // the fencer
	Epoch  uint64 // in whose name
	Group  string // for which group
	Test   bool   // an operator's fence test, for which a device may take longer to find a [Warning]

	guard       func() error
	limitRight  func(context.Context) (context.Context, context.CancelFunc) // see [Shot.WithRight]
	journal     func(context.Context, DeviceSet) error
	switches    bool // it is for a power command, and not for a check
	failover    failover
	identities  map[string]string
	trials      map[string]string
	machines    Machines
	renewals    uint64 // see [Shot.SilentSince]
	life        func(context.Context) Life
	switchedOff bool
	ifOff       bool
}

// WithGuard returns the shot with what [Shot.Allowed] asks.
func (s Shot) WithGuard(guard func() error) Shot {
	s.guard, s.switches = guard, true
	return s
}

// WithIdentities returns the shot with what devices, by name, said when somebody saw that they cut
// the target. A device that says something else now is another machine's: it is neither read nor
// commanded.
func (s Shot) WithIdentities(recorded map[string]string) Shot {
	s.identities = recorded
	return s
}

// WithMachines returns the shot with what is known of the nodes' machines. A device that cuts
// another node than the target is neither read nor commanded, whatever is recorded.
func (s Shot) WithMachines(m Machines) Shot {
	s.machines = m
	return s
}

// Allowed is nil while the fencer may shoot. [Run] asks before each command; a device that takes
// time to connect asks once more before it sends the command, and returns the error.
func (s Shot) Allowed() error {
	if s.guard == nil {
		return nil
	}
	if err := s.guard(); err != nil {
		return fmt.Errorf("%w: %w", ErrRevoked, err)
	}
	return nil
}

// Device is one way to cut and to read a node's power. Each call uses a fresh connection, honours
// ctx and returns promptly when it ends. No secret is in a name or an error.
type Device interface {
	// Name says what and where, for people: "ipmi 10.1.0.5".
	Name() string
	// Status reads the power. A failure to read is an error and PowerUnknown.
	Status(ctx context.Context, s Shot) (PowerState, error)
	// Off asks for power off. Nil means that the device accepted; only a Status after it proves.
	Off(ctx context.Context, s Shot) error
}

// Starter is a Device that can give power, too. Where that depends on how it is configured, it has a
// method CanStart() error, which says why it can't.
type Starter interface {
	// On asks for power on. Nil means that the device accepted; only a Status after it tells.
	On(ctx context.Context, s Shot) error
}

// Remarker is a Device that can say more of its last reading than on or off.
type Remarker interface {
	// Remark is why it was read so, where people may see something else; "" otherwise.
	Remark() string
}

func remark(d Device) string {
	if r, ok := d.(Remarker); ok && r.Remark() != "" {
		return " (" + r.Remark() + ")"
	}
	return ""
}

// AckTruster is a Device that can't read the power, and whose operator spelt out that its
// acknowledgement counts as off.
type AckTruster interface{ TrustsAck() bool }

func trustsAck(d Device) bool {
	t, ok := d.(AckTruster)
	return ok && t.TrustsAck()
}

var (
	// ErrNoStatus is the status of a device that can't read power.
	ErrNoStatus = errors.New("this fence device can't report the power state")
	// ErrRevoked wraps the guard's error: this node may not shoot any more.
	ErrRevoked = problem.Mark(problem.FenceCalledOff, errors.New("the right to fence was lost"))
	// ErrOtherMachine is a device that doesn't say any more what it said when its machine was known.
	ErrOtherMachine = problem.Mark(problem.FenceOtherMachine, errors.New("the fence device may cut another machine's power"))
	// ErrNotBelieved is a level that was off while its node was running; see [Plan.Distrust].
	ErrNotBelieved = problem.Mark(problem.FenceFalseOff, errors.New("the fence device said off while its node was running, and still does: it controls another machine, or is faulty"))
	// ErrBusy is the check of devices that a fence is using.
	ErrBusy = problem.Mark(problem.FenceCalledOff, errors.New("the fence devices are busy, because fencing is in progress"))
)

// Level is devices that must all be off, say the two outlets of a machine with two supplies.
type Level []Device

// Budgets are the time limits and pauses of a plan. Zero values become the defaults.
type Budgets struct {
	Total time.Duration // the whole fence: 60 s
	// Proof is the time from a level's last command until all of it is read off: 10 s.
	Proof time.Duration
	// Silence is how long, within Proof, a level is waited for that doesn't answer any more: 5 s.
	Silence time.Duration
	Call    time.Duration            // one status, off or on of one device: 5 s
	Calls   map[Device]time.Duration // instead of Call, of some devices
	Poll    time.Duration            // between readings that aren't off: 200 ms
	Confirm time.Duration            // at least between the two readings that prove: 500 ms
}

func (b Budgets) withDefaults() (Budgets, error) {
	for _, f := range []struct {
		name  string
		d     *time.Duration
		deflt time.Duration
	}{
		{"total", &b.Total, 60 * time.Second},
		{"proof", &b.Proof, 10 * time.Second},
		{"silence", &b.Silence, 5 * time.Second},
		{"call", &b.Call, 5 * time.Second},
		{"poll", &b.Poll, 200 * time.Millisecond},
		{"confirm", &b.Confirm, 500 * time.Millisecond},
	} {
		if *f.d < 0 {
			return b, fmt.Errorf("fence budget %s is %v: give a positive duration", f.name, *f.d)
		}
		if *f.d == 0 {
			*f.d = f.deflt
		}
	}
	if b.Confirm >= b.Proof || b.Proof > b.Total {
		return b, fmt.Errorf("fence budgets confirm %v, proof %v, total %v: want confirm < proof <= total",
			b.Confirm, b.Proof, b.Total)
	}
	return b, nil
}

// Plan is how one node is fenced. Make it once and share it: it sees to it that a device does
// one thing at a time (a BMC dislikes two sessions), and that a fence doesn't wait for a check.
type Plan struct {
	levels  []level
	budgets Budgets

	mu     sync.Mutex
	fences int                             // running
	checks map[int]context.CancelCauseFunc // running
	nextID int
	// distrusted are the levels, by number, that were off while their node was running.
	distrusted map[int]bool
	obeyed     map[*lane]obeyed    // see [Guesser]
	early      *earlyOff           // nil after any command, and any reading that isn't off
	logged     map[int]failedLevel // the last failure of each level, by number
}

// level is a Level with its number for people, from 1.
type level struct {
	number  int
	devices []*lane
}

// lane is a device with its queue of one.
type lane struct {
	Device
	limit  time.Duration // of one call
	outlet uint32        // see [Plan.SetOutlet]
	turn   chan struct{} // holds one token while the device is idle
	logins loginLimiter
}

// NewPlan checks the levels and budgets.
func NewPlan(levels []Level, b Budgets) (*Plan, error) {
	b, err := b.withDefaults()
	if err != nil {
		return nil, err
	}
	if len(levels) == 0 {
		return nil, errors.New("fence plan: no level; give at least one device")
	}
	p := &Plan{budgets: b, checks: map[int]context.CancelCauseFunc{}, distrusted: map[int]bool{}, obeyed: map[*lane]obeyed{}}
	lanes := map[Device]*lane{} // a device may be on several levels
	for i, l := range levels {
		if len(l) == 0 {
			return nil, fmt.Errorf("fence plan: level %d has no device", i+1)
		}
		lv := level{number: i + 1}
		for _, d := range l {
			if lanes[d] == nil {
				lanes[d] = &lane{Device: d, limit: cmp.Or(b.Calls[d], b.Call), turn: make(chan struct{}, 1)}
				lanes[d].turn <- struct{}{}
			}
			lv.devices = append(lv.devices, lanes[d])
		}
		p.levels = append(p.levels, lv)
	}
	return p, nil
}

// Devices are the names of the plan's devices.
func (p *Plan) Devices() []string {
	var names []string
	for _, l := range p.levels {
		for _, d := range l.devices {
			names = append(names, d.Name())
		}
	}
	return names
}

// VerifyTimeout is how long a level has to obey a command.
func (p *Plan) VerifyTimeout() time.Duration { return p.budgets.Proof }

// names joins the names of a level's devices.
func (l level) names() string {
	names := make([]string, len(l.devices))
	for i, d := range l.devices {
		names[i] = d.Name()
	}
	return strings.Join(names, " + ")
}

// method is what the ledger calls a fence by this level.
func (l level) method() string {
	if l.number == 1 {
		return l.names()
	}
	return fmt.Sprintf("level %d: %s", l.number, l.names())
}

// take waits for the device's turn; give ends it.
func (l *lane) take(ctx context.Context) error {
	select {
	case <-l.turn:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for another command to the device: %w", context.Cause(ctx))
	}
}

func (l *lane) give() { l.turn <- struct{}{} }

// These name the limits that [Budgets.Proof] sets, with their key in the configuration.
const (
	powerOffLimit = "the power-off confirmation (verify_timeout)"
	powerOnLimit  = "the power-on (verify_timeout)"
)

// limit is the cause of a context whose time is up, and says which limit fired.
type limit struct {
	of string
	d  time.Duration
}

func (l *limit) Error() string { return fmt.Sprintf("time limit of %s, %v", l.of, l.d) }

func (*limit) Unwrap() error { return context.DeadlineExceeded }

func limited(ctx context.Context, of string, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, &limit{of, d})
}

// call does one thing with a device in its turn, within the budget of a call.
func (d *lane) call(ctx context.Context, s Shot, do func(context.Context) error) error {
	ctx, cancel := limited(ctx, "one command", d.limit)
	defer cancel()
	if err := d.take(ctx); err != nil {
		return err
	}
	defer d.give()
	return d.logins.try(d.Device, s, func() error { return do(ctx) })
}

// status reads one device.
func (d *lane) status(ctx context.Context, s Shot) (power PowerState, err error) {
	err = d.call(ctx, s, func(ctx context.Context) error {
		if power, err = d.Status(ctx, s); err == nil {
			d.logins.accepted()
		}
		return err
	})
	if err != nil {
		return PowerUnknown, err
	}
	return power, nil
}

// order commands one device. The guard is asked when it is the device's turn, so that no waiting
// lies between the answer and the command.
func (d *lane) order(ctx context.Context, s Shot, do func(context.Context, Shot) error) error {
	return d.call(ctx, s, func(ctx context.Context) error {
		if err := s.Allowed(); err != nil {
			return err
		}
		err := do(ctx, s)
		if err == nil {
			d.logins.accepted()
		}
		return err
	})
}
