package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Action is what was done to a device.
type Action string

// The actions.
const (
	ActionStatus   Action = "status"
	ActionOff      Action = "off"
	ActionOn       Action = "on"
	ActionIdentity Action = "identity"
)

// Step is one action on one device, for the log and the history.
type Step struct {
	Level  int
	Device string
	Action Action
	What   string // what came of it: on, off, unknown, accepted, acknowledged, or the error
	At     time.Duration
	Took   time.Duration
}

func (s Step) String() string {
	return fmt.Sprintf("level %d: %s %s: %s", s.Level, s.Device, s.Action, s.What)
}

// Result is what came of a fence.
type Result struct {
	Outcome Outcome
	Method  string // of the level that proved it, or of the last one tried
	Detail  string // what was read, for the ledger
	// Commanded says that a device was told to switch off: it wasn't just found off.
	Commanded bool
	Steps     []Step
	// Err is why it isn't off; nil when Outcome is Off. [ErrRevoked] when the guard said no.
	Err error
	// Causes has the same for programs, by level.
	Causes Causes
}

// Run fences one node. The guard returns nil while this node may shoot: it is asked right before
// each irreversible command, and its first no ends the fence. Run returns when power is proved
// off, when every level has failed, when the budget is used up, or promptly after ctx ends.
func Run(ctx context.Context, p *Plan, s Shot, guard func() error, log *slog.Logger) Result {
	return newRunner(p, s.WithGuard(guard), log).run(ctx)
}

func (r *runner) run(ctx context.Context) Result {
	p := r.plan
	defer p.beginFence()()
	ctx, cancel := limited(ctx, "the whole fence", p.budgets.Total)
	defer cancel()
	var res Result
	var failed []error
	var causes []Cause
	for _, l := range r.levels {
		res.Method = l.method()
		detail, err := r.level(ctx, l)
		if err == nil {
			detail, err = r.corroborate(ctx, l, detail)
		}
		if err == nil {
			r.noteProof(l)
			res.Outcome, res.Detail, res.Steps, res.Commanded = Off, detail, r.steps, r.commanded
			r.log.Info(r.shot.Target+" fenced: confirmed powered off", "method", res.Method, "detail", detail, "took", time.Since(r.began).Round(time.Millisecond))
			return res
		}
		failed = append(failed, fmt.Errorf("level %d: %w", l.number, err))
		causes = append(causes, l.cause(ctx, err))
		if ctx.Err() != nil || errors.Is(err, ErrRevoked) || len(failed) == len(r.levels) {
			break
		}
		r.logFailure(causes[len(causes)-1], slog.LevelWarn, "fence level failed; trying the next one", "level", l.number, "devices", l.names(), "err", err)
	}
	res.Err, res.Causes = errors.Join(failed...), problem.ListFenceCauses(causes...)
	res.Outcome, res.Detail, res.Steps, res.Commanded = r.worst(), oneLine(failed), r.steps, r.commanded
	if len(causes) > 0 {
		r.logFailure(causes[len(causes)-1], slog.LevelError, "fencing failed", "outcome", res.Outcome, "detail", res.Detail)
	}
	return res
}

// detailLimit is how much of what each level failed of is told, in bytes: it goes into the ledger, whatever a device says.
const detailLimit = 1000

func oneLine(errs []error) string {
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = printable.Truncate(err.Error(), detailLimit, "...")
	}
	return strings.Join(texts, "; ")
}

// runner is one fence on its way.
type runner struct {
	plan  *Plan
	shot  Shot
	log   *slog.Logger
	began time.Time
	steps []Step
	// last is the newest reading of each device; a command, and a failure to read, make it unknown.
	last map[*lane]PowerState
	// acked holds the devices with trust_ack that acknowledged.
	acked map[*lane]bool
	// commanded says that a device was told something, which may have arrived whatever it answered.
	commanded bool
	// repeats is how often the command is still repeated for a machine that is on again.
	repeats int
	cycle   bool    // this is the cut of a power cycle
	levels  []level // to try
	life    Life    // as found before the last reading
	offs    map[*lane]offCommand
	// cut holds the devices whose command may have cut the power of a running machine.
	cut      map[*lane]bool
	recorded DeviceSet // what the shot's journal has
	// tracked holds the devices that have answered every reading since they reported on.
	tracked map[*lane]bool
}

func newRunner(p *Plan, s Shot, log *slog.Logger) *runner {
	return &runner{
		plan: p, shot: s, began: time.Now(), last: map[*lane]PowerState{}, acked: map[*lane]bool{},
		levels: p.levels, offs: map[*lane]offCommand{}, tracked: map[*lane]bool{}, cut: map[*lane]bool{},
		log: log.With("target", s.Target, "group", s.Group, "epoch", s.Epoch),
	}
}

// level tries one level and returns what proved it.
func (r *runner) level(ctx context.Context, l level) (string, error) {
	r.life = Life{}
	if err := r.admit(ctx, l); err != nil {
		return "", err
	}
	apart, readBefore := r.takeEarly(l)
	off, err := r.read(ctx, l)
	if err != nil {
		return "", err
	}
	if off && !r.plan.trusts(l.number) {
		return "", &deviceError{device: l.names(), err: ErrNotBelieved}
	}
	if off && readBefore {
		return fmt.Sprintf("already off: power status read twice, %v apart", apart), nil
	}
	if off {
		err := r.confirm(ctx, l)
		switch {
		case err == nil:
			return fmt.Sprintf("already off: power status read twice, %v apart", r.plan.budgets.Confirm), nil
		case !errors.Is(err, errOnAgain):
			return "", err
		}
	}
	doubt, err := r.shoot(ctx, l)
	if err != nil {
		return "", err
	}
	return r.prove(ctx, l, doubt)
}

// read reads every device of a level once, and reports whether all are off. The first that
// can't be read is the error: what can't be read can't be proved, so its level isn't shot at.
// Devices with trust_ack are as off as they acknowledged.
func (r *runner) read(ctx context.Context, l level) (bool, error) {
	all := true
	for _, d := range l.devices {
		if trustsAck(d.Device) {
			all = all && r.acked[d]
			continue
		}
		power, err := r.status(ctx, l, d)
		switch {
		case err != nil:
			return false, err
		case power == PowerUnknown:
			return false, &deviceError{device: d.Name(), err: errUnclear}
		case power == PowerOn:
			r.noteOn(d)
		case power == PowerOff:
			if err := r.believe(d); err != nil {
				return false, err
			}
		}
		all = all && power == PowerOff
	}
	return all, nil
}

var errOnAgain = problem.Mark(problem.FenceStillOn, errors.New("was off, but not when read again"))

var errOffOnce = problem.Problem{Code: problem.FenceStillOn, What: "the device reported off, but the time ran out before the second reading"}

var errStillOn = problem.Mark(problem.FenceStillOn, errors.New("not off"))

// confirm reads a level that was off again, after the pause.
func (r *runner) confirm(ctx context.Context, l level) error {
	began := time.Now()
	r.probeLife(ctx, l)
	if err := cmp.Or(context.Cause(ctx), pause(ctx, r.plan.budgets.Confirm-time.Since(began))); err != nil {
		return err
	}
	off, err := r.read(ctx, l)
	if err == nil && !off {
		err = errOnAgain
	}
	return err
}

// shoot commands every device of a level that isn't known to be off. A device that fails to
// answer may have obeyed nevertheless: that is doubt, not an error, and reading will tell. Without
// a way to read, it is an error.
func (r *runner) shoot(ctx context.Context, l level) (doubt, err error) {
	for _, d := range l.devices {
		if r.last[d] == PowerOff || r.acked[d] {
			continue
		}
		err := r.command(ctx, l, d, ActionOff, d.Off)
		switch {
		case err == nil:
		case errors.Is(err, ErrRevoked), ctx.Err() != nil, trustsAck(d.Device):
			return nil, err
		case errors.Is(err, errInterrupted): // the device has not failed, so it gets its time to obey
		default:
			doubt = errors.Join(doubt, err)
		}
	}
	return doubt, nil
}

// prove reads a level until all of it was off in two rounds. Anything else in between starts
// over. A command in doubt gets one round, not the whole budget; and a level that fell silent, say with
// its machine's power, is left when it has been so for a while.
func (r *runner) prove(ctx context.Context, l level, doubt error) (string, error) {
	sentAt := time.Now()
	if r.told(l) {
		return "acknowledged, not read back (trust_ack)", nil
	}
	ctx, cancel := limited(ctx, powerOffLimit, r.plan.budgets.Proof)
	defer cancel()
	answered := sentAt
	var seen error // why the last whole reading was no proof
	for {
		off, err := r.read(ctx, l)
		if err == nil {
			answered = time.Now()
		}
		switch {
		case err == nil && !off:
			err = r.whyNotOff(l, since(sentAt))
			seen = err
		case err == nil:
			seen = &deviceError{device: l.names(), err: errOffOnce}
			if err = r.confirm(ctx, l); err == nil {
				return r.proof(l, sentAt), nil
			}
		}
		switch {
		case errors.Is(err, errOnAgain) && r.repeats > 0:
			r.repeats--
			if doubt, err = r.shoot(ctx, l); err != nil {
				return "", err
			}
			continue
		case doubt != nil:
			return "", fmt.Errorf("%w; then %w", doubt, err)
		case time.Since(answered) >= r.plan.budgets.Silence:
			return "", because(err, &limit{"silence after the command", r.plan.budgets.Silence})
		}
		if cause := pause(ctx, r.plan.budgets.Poll); cause != nil {
			if seen != nil && errors.Is(err, cause) {
				err = seen // the one that was broken off says less
			}
			return "", because(err, cause)
		}
	}
}

// because adds the limit that fired, unless the error already says so.
func because(err, cause error) error {
	if errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, cause)
}

// since is a duration for people.
func since(t time.Time) time.Duration { return time.Since(t).Round(time.Millisecond) }

// told reports whether all of a level merely acknowledged, so that there is nothing to read.
func (r *runner) told(l level) bool {
	return !slices.ContainsFunc(l.devices, func(d *lane) bool { return !r.acked[d] })
}

// notOff names the devices that were last read as not off.
func (r *runner) notOff(l level) string {
	var names []string
	for _, d := range l.devices {
		if r.last[d] != PowerOff && !r.acked[d] {
			names = append(names, d.Name()+remark(d.Device))
		}
	}
	return strings.Join(names, " and ")
}

// proof describes the readings that confirmed the power-off, and names the devices that only
// acknowledged the command.
func (r *runner) proof(l level, sentAt time.Time) string {
	text := fmt.Sprintf("off %v after the command: power status read twice, %v apart", since(sentAt), r.plan.budgets.Confirm)
	for _, d := range l.devices {
		if r.acked[d] {
			text += fmt.Sprintf("; %s acknowledged, not read back (trust_ack)", d.Name())
		}
	}
	return text
}

// status is one reading, noted.
func (r *runner) status(ctx context.Context, l level, d *lane) (PowerState, error) {
	at := time.Now()
	s := r.shot
	s.switchedOff = r.tracked[d] && r.switched(d)
	power, err := d.status(ctx, s)
	r.tracked[d] = power == PowerOn || power == PowerOff && r.tracked[d]
	if err == nil || !over(ctx) { // a reading that we broke off says nothing new
		r.last[d] = power
		r.plan.heard(l.number, power)
	}
	if err != nil {
		r.note(l, d, ActionStatus, at, err.Error())
		return PowerUnknown, &deviceError{d.Name(), ActionStatus, err}
	}
	r.note(l, d, ActionStatus, at, cmp.Or(d.unexpected(power), power.String()+remark(d.Device)))
	return power, nil
}

// over reports whether ctx has ended, or is about to: what is bounded by its deadline may return
// an instant before it.
func over(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && time.Until(deadline) <= 0
}

// command is one order, off or on, noted.
func (r *runner) command(ctx context.Context, l level, d *lane, a Action, do func(context.Context, Shot) error) error {
	at := time.Now()
	var err error
	if a == ActionOff && r.shot.ifOff {
		err = fmt.Errorf("%w: %w", ErrRevoked, errMayRun)
	} else if a == ActionOff && r.cutsPower(d) {
		err = r.record(ctx, l)
	}
	if err == nil {
		err = r.order(ctx, d, do)
	}
	if !errors.Is(err, ErrRevoked) {
		r.noteCommand(d, a, err)
		delete(r.last, d)
		r.noteOrder(d, a, err)
	}
	switch {
	case err != nil:
		r.note(l, d, a, at, err.Error())
		return &deviceError{d.Name(), a, err}
	case trustsAck(d.Device):
		r.acked[d] = true
		r.note(l, d, a, at, stepAcknowledged)
	default:
		r.note(l, d, a, at, stepAccepted)
	}
	return nil
}

// cutsPower reports whether a power-off command may hit a running machine. A machine that was off, and
// showed no certain life, still counts as found off: somebody may want it to stay so. A power cycle is
// meant to end with the power on, so there any sign counts.
func (r *runner) cutsPower(d *lane) bool {
	return r.last[d] != PowerOff || r.life.Certain || r.cycle && r.life.Sign != ""
}

// noteCommand records a command that may have arrived.
func (r *runner) noteCommand(d *lane, a Action, err error) {
	if a != ActionOff {
		r.commanded = true
		return
	}
	r.offs[d] = offCommand{err: err, foundOff: r.last[d] == PowerOff}
	if r.cutsPower(d) {
		r.cut[d], r.commanded = true, true
	}
}

func (r *runner) note(l level, d *lane, a Action, at time.Time, what string) {
	s := Step{Level: l.number, Device: d.Name(), Action: a, What: what, At: at.Sub(r.began), Took: time.Since(at)}
	r.steps = append(r.steps, s)
	r.logStep(s)
}

// worst is what is known when no level proved off: a device that reads on is not off.
func (r *runner) worst() Outcome {
	for d, power := range r.last {
		if power == PowerOn && d.unexpected(power) == "" {
			return NotOff
		}
	}
	return Unknown
}

// pause waits, or returns the cause of ctx.
func pause(ctx context.Context, d time.Duration) error {
	if sleep.For(ctx, d) {
		return nil
	}
	return context.Cause(ctx)
}
