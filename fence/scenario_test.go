package fence_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/golden"
)

// A scenario file says how the devices behave, and after "---" what the chain must do with them, in
// virtual time: each call of a device and each question to the guard, then the result.
//
//	budget proof=2s confirm=1s
//	device NAME: on|off, TRAIT, ...
//	level NAME NAME
//	says NAME uuid-1            the device knows whose power it cuts
//	recorded NAME uuid-1        and that is what it said when its machine was known
//	distrusted 1                the level was off while the node was running
//	guard no from 2             the second question is answered with no
//	cancel 3s
//	only read                   no fence: the power is read
//	only on                     no fence: every level is switched on
//	only cut                    the cut of a power cycle
//	only trial                  fence test --shoot, and one attempt to restore the power
//	life possible|certain       the target shows it, whatever the devices do
//	journal works|fails         each power-off is recorded first
//	then on [after 1s]          once it is off, power is given back
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, "testdata/*.txt", func(t *testing.T, text string) (now string) {
		setup, _, _ := strings.Cut(text, "---\n")
		s := parse(t, setup)
		synctest.Test(t, func(t *testing.T) { now = setup + "---\n" + s.play(t) })
		return now
	})
}

type scenario struct {
	budgets fence.Budgets
	levels  []fence.Level
	devices map[string]*device
	// distrusted is the level that was off while the node was running; 0: none.
	distrusted int
	noFrom     int // the first question that the guard answers with no; zero: never
	cancel     time.Duration
	thenOn     bool
	only       string // read, on, cut or trial
	life       fence.Life
	journal    string // works or fails
	// thenOnAfter is how long after the proof that is asked for.
	thenOnAfter time.Duration
	// recorded is what the ledger has of the devices.
	recorded map[string]string
	// machines are those that the nodes know to be theirs.
	machines fence.Machines
	began    time.Time
	trace    bytes.Buffer
}

func (s *scenario) tell(format string, args ...any) {
	fmt.Fprintf(&s.trace, "%7s  %s\n", time.Since(s.began).Round(time.Millisecond), fmt.Sprintf(format, args...))
}

func parse(t *testing.T, setup string) *scenario {
	t.Helper()
	s := &scenario{devices: map[string]*device{}, recorded: map[string]string{}, machines: fence.Machines{}}
	for line := range strings.Lines(setup) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		verb, rest, _ := strings.Cut(line, " ")
		switch verb {
		case "budget":
			s.parseBudget(t, rest)
		case "device":
			name, traits, _ := strings.Cut(rest, ":")
			s.devices[name] = newDevice(t, s, name, traits)
		case "level":
			var l fence.Level
			for _, name := range strings.Fields(rest) {
				if s.devices[name] == nil {
					t.Fatalf("%q: no such device", line)
				}
				l = append(l, s.devices[name].asDevice())
			}
			s.levels = append(s.levels, l)
		case "says":
			name, text, _ := strings.Cut(rest, " ")
			s.devices[name].identity = text
		case "recorded":
			name, text, _ := strings.Cut(rest, " ")
			s.recorded[name] = text
		case "machine":
			node, uuid, _ := strings.Cut(rest, " ")
			s.machines[node] = uuid
		case "distrusted":
			if _, err := fmt.Sscan(rest, &s.distrusted); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
		case "guard":
			if _, err := fmt.Sscanf(rest, "no from %d", &s.noFrom); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
		case "life":
			s.life = fence.Life{Sign: "responds", Certain: rest == "certain"}
		case "only":
			s.only = rest
		case "journal":
			s.journal = rest
		case "cancel":
			s.cancel = duration(t, rest)
		case "then":
			after, _ := strings.CutPrefix(rest, "on after ")
			if s.thenOn = true; after != rest {
				s.thenOnAfter = duration(t, after)
			}
		default:
			t.Fatalf("%q: not understood", line)
		}
	}
	return s
}

func (s *scenario) parseBudget(t *testing.T, text string) {
	t.Helper()
	fields := map[string]*time.Duration{
		"total": &s.budgets.Total, "proof": &s.budgets.Proof, "silence": &s.budgets.Silence, "call": &s.budgets.Call,
		"poll": &s.budgets.Poll, "confirm": &s.budgets.Confirm,
	}
	for _, f := range strings.Fields(text) {
		name, value, _ := strings.Cut(f, "=")
		if fields[name] == nil {
			t.Fatalf("budget %q: not understood", f)
		}
		*fields[name] = duration(t, value)
	}
}

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(strings.TrimSpace(text))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

var errSuperseded = errors.New("epoch 42 is not ours any more")

// play runs the chain and writes down what it did.
func (s *scenario) play(t *testing.T) string {
	plan, err := fence.NewPlan(s.levels, s.budgets)
	if err != nil {
		t.Fatal(err)
	}
	if s.distrusted > 0 {
		plan.Distrust(s.distrusted)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	if s.cancel > 0 {
		time.AfterFunc(s.cancel, func() { cancel(errors.New("the node came back")) })
	}
	s.began = time.Now()
	asked := 0
	guard := func() error {
		asked++
		if s.noFrom > 0 && asked >= s.noFrom {
			s.tell("guard: no")
			return errSuperseded
		}
		s.tell("guard: yes")
		return nil
	}
	shot := fence.Shot{Target: "db1", Node: "db2", Epoch: 42, Group: "mysql"}.WithIdentities(s.recorded).WithMachines(s.machines)
	shot = shot.WithLife(func(context.Context) fence.Life { return s.life })
	var cut fence.DeviceSet // of the last level that got a command
	if s.journal != "" || s.thenOn || s.only == "trial" {
		shot = shot.WithJournal(func(_ context.Context, devices fence.DeviceSet) error {
			switch s.journal {
			case "fails":
				s.tell("guard: no record of devices %b", devices)
				return errSuperseded
			case "works":
				s.tell("recorded: devices %b", devices)
			}
			cut = devices
			return nil
		})
	}
	var res fence.Result
	switch s.only {
	case "on":
		on := fence.SwitchOn(ctx, plan, shot, guard, slog.New(slog.DiscardHandler))
		s.tell("on: %v: %s", on.On, on.Detail)
		return s.trace.String()
	case "trial":
		trial := fence.Try(ctx, plan, shot, 0, guard, slog.New(slog.DiscardHandler))
		s.tell("outcome %s: %s", trial.Outcome, trial.Detail)
		on := fence.Restore(ctx, plan, shot, cut, true, guard, slog.New(slog.DiscardHandler))
		s.tell("on: %v: %s", on.On, on.Detail)
		return regexp.MustCompile(`(?m)^.* status\n`).ReplaceAllString(s.trace.String(), "")
	case "cut":
		res = fence.Cut(ctx, plan, shot, guard, slog.New(slog.DiscardHandler))
	case "read":
		res = fence.ReadOff(ctx, plan, shot)
	default:
		res = fence.Run(ctx, plan, shot, guard, slog.New(slog.DiscardHandler))
	}
	s.tell("outcome %s", res.Outcome)
	fmt.Fprintf(&s.trace, "method: %s\ndetail: %s\n", res.Method, res.Detail)
	if (res.Err == nil) != (res.Outcome == fence.Off) {
		t.Errorf("outcome %s with error %v", res.Outcome, res.Err)
	}
	if got, want := errors.Is(res.Err, fence.ErrRevoked), strings.Contains(s.trace.String(), "guard: no"); got != want {
		t.Errorf("ErrRevoked is %v though the guard's no is %v: %v", got, want, res.Err)
	}
	for _, step := range res.Steps {
		fmt.Fprintf(&s.trace, "step: %s\n", step)
	}
	if s.thenOn && res.Outcome == fence.Off {
		time.Sleep(s.thenOnAfter)
		force := strings.Contains(res.Detail, "trust_ack") // such a device is never read
		on := fence.Restore(ctx, plan, shot, cut, force, guard, slog.New(slog.DiscardHandler))
		if (on.Err == nil) != on.On || on.Method != res.Method {
			t.Errorf("got %+v", on)
		}
		s.tell("on: %v", on.On)
		fmt.Fprintf(&s.trace, "method: %s\ndetail: %s\n", on.Method, on.Detail)
	}
	return s.trace.String()
}

// device behaves as its traits say:
//
//	obeys after D   power goes off a while after the command
//	stuck           accepts the command and does nothing
//	refuses         answers the command with an error, and does nothing
//	loses answers   obeys the command, and answers it with an error
//	silent          answers nothing, with an error at once
//	hangs           answers nothing until it is given up
//	silent after D, hangs after D  from then on
//	garbled         answers status with neither on nor off
//	back after D    power comes back a while after it went off
//	switched on after D  somebody does that; a command then works
//	ack             has no status; its acknowledgement counts
//	starts after D  power comes a while after it was asked for; without it, at once
//	stays off       accepts the command to switch on and does nothing
//	only once       with back: it stays off after a second command
//	only off        can't switch on
//	guesses         says off also when it doesn't know the power
//	blind after D   loses sight of the machine a while after the command, or with it, and says off
type device struct {
	s            *scenario
	name         string
	traits       map[string]time.Duration
	off          bool
	ordered      time.Time // when it was told to switch off
	goesOff      time.Time // when a command takes effect; zero: none
	goesOn       time.Time // the same of switching on
	acknowledges bool
	identity     string
}

func newDevice(t *testing.T, s *scenario, name, traits string) *device {
	t.Helper()
	d := &device{s: s, name: name, traits: map[string]time.Duration{}}
	for trait := range strings.SplitSeq(traits, ",") {
		trait, after, timed := strings.Cut(strings.TrimSpace(trait), " after ")
		var wait time.Duration
		if timed {
			wait = duration(t, after)
		}
		switch trait {
		case "on", "stuck", "refuses", "loses answers", "silent", "hangs", "garbled", "obeys", "back", "only once", "switched on", "starts", "stays off", "only off", "guesses", "blind":
		case "off":
			d.off = true
		case "ack":
			d.acknowledges = true
		default:
			t.Fatalf("device %s: trait %q not understood", name, trait)
		}
		d.traits[trait] = wait
	}
	return d
}

// asDevice hides TrustsAck of devices that can be read.
func (d *device) asDevice() fence.Device {
	if d.acknowledges {
		return &ackDevice{d}
	}
	switch {
	case d.identity != "":
		return &knownDevice{d}
	case d.is("only off"):
		return struct{ fence.Device }{d}
	}
	return d
}

type knownDevice struct{ *device }

func (d *knownDevice) Identity(ctx context.Context) (string, error) {
	d.s.tell("%s identity", d.name)
	switch err := d.answers(ctx); {
	case err != nil:
		return "", err
	case d.identity == "nothing":
		return "", fence.ErrNoIdentity
	}
	return d.identity, nil
}

type ackDevice struct{ *device }

func (*ackDevice) TrustsAck() bool { return true }

func (d *device) Name() string { return d.name }

func (d *device) is(trait string) bool { _, ok := d.traits[trait]; return ok }

func (d *device) Guesses() string {
	if d.is("guesses") {
		return "it says off when it doesn't know"
	}
	return ""
}

var errSilent = errors.New("no answer")

// answers is nil when the device can be reached.
func (d *device) answers(ctx context.Context) error {
	switch {
	case d.is("hangs") && time.Since(d.s.began) >= d.traits["hangs"]:
		<-ctx.Done()
		return context.Cause(ctx)
	case d.is("silent") && time.Since(d.s.began) >= d.traits["silent"]:
		return errSilent
	}
	return nil
}

func (d *device) Status(ctx context.Context, _ fence.Shot) (fence.PowerState, error) {
	d.s.tell("%s status", d.name)
	if err := d.answers(ctx); err != nil {
		return fence.PowerUnknown, err
	}
	now := time.Now()
	switch {
	case d.is("garbled"):
		return fence.PowerUnknown, nil
	case d.is("blind") && !d.ordered.IsZero() && now.Sub(d.ordered) >= d.traits["blind"]:
		return fence.PowerOff, nil
	case !d.goesOn.IsZero() && !now.Before(d.goesOn):
		return fence.PowerOn, nil
	case d.is("back") && !d.goesOff.IsZero() && now.Sub(d.goesOff) >= d.traits["back"]:
		return fence.PowerOn, nil
	case d.off && !(d.is("switched on") && now.Sub(d.s.began) >= d.traits["switched on"]), !d.goesOff.IsZero() && !now.Before(d.goesOff):
		return fence.PowerOff, nil
	}
	return fence.PowerOn, nil
}

func (d *device) Off(ctx context.Context, _ fence.Shot) error {
	if d.is("only once") && !d.goesOff.IsZero() {
		delete(d.traits, "back")
	}
	d.s.tell("%s OFF", d.name)
	if err := d.answers(ctx); err != nil {
		return err
	}
	d.ordered = time.Now()
	switch {
	case d.is("refuses"):
		return errors.New("refused")
	case d.is("stuck"):
		return nil
	}
	if d.goesOff.IsZero() {
		d.goesOff = time.Now().Add(d.traits["obeys"])
	}
	if d.is("loses answers") {
		return errSilent
	}
	return nil
}

func (d *device) On(ctx context.Context, _ fence.Shot) error {
	d.s.tell("%s ON", d.name)
	if err := d.answers(ctx); err != nil {
		return err
	}
	switch {
	case d.is("refuses"):
		return errors.New("refused")
	case time.Now().Before(d.goesOff): // it is still on
	case !d.is("stays off"):
		d.goesOn = time.Now().Add(d.traits["starts"])
	}
	return nil
}
