// Package script is a [fence.Device] that runs a program of your own. The program is called as
//
//	path args... off|on|status
//
// Its minimal environment has SOLEVIP_TARGET, SOLEVIP_NODE, SOLEVIP_EPOCH and SOLEVIP_GROUP. For
// off and on, exit status 0 means success. For status, 0 means on, 2 means off, and anything else
// means unknown. Shells and Python also exit with 2 when they can't run a program. The device
// recognizes their messages, and reports unknown.
//
// The program may also print lines of the form "solevip: KIND: TEXT", where KIND is login-refused,
// locked or warning. The manual's docs/fencing.md explains them.
//
// No command may reach a device late. So the whole process group is killed when the time is up, and
// any remaining child processes are killed when the program ends.
package script

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// statusOff is the exit status by which `status` says that power is off.
const statusOff = 2

// broken is how a shell complains of a line that it can't run ("/etc/fence.sh: 10: 3: parameter not set"), and how Python
// does of arguments and files.
var broken = regexp.MustCompile(`^(/.*|sh|dash|bash): (-c: )?(line )?[0-9]+: |^[^ ]+: error: |: can't open file `)

// unimportant is what a shell complains of and goes on: the 2 is the program's own then.
var unimportant = regexp.MustCompile(`: warning: |: [0-9]+: [^.: ][^: ]*: not found$|: line [0-9]+: [^: ]+: command not found$`)

func isBroken(last string) bool { return broken.MatchString(last) && !unimportant.MatchString(last) }

// Options name a program.
type Options struct {
	Path    string // absolute
	Args    []string
	Timeout time.Duration // of one run; zero: only the caller's limit
	// OffMustSucceed lets a reading of off count only after "off" has exited with status 0.
	OffMustSucceed bool
}

// Device is a program that cuts and reads power.
type Device struct {
	o Options
	// lock and warning are strings that status has reported. printed is the last line of its last
	// run, if that reported on.
	lock, warning, printed atomic.Value
}

// New checks the options; [Device.Check] looks at the program itself.
func New(o Options) (*Device, error) {
	switch {
	case o.Path == "":
		return nil, problem.Mistake("script fence device: no path", "name the program")
	case !filepath.IsAbs(o.Path):
		return nil, problem.Mistake(fmt.Sprintf("script fence device: path %q isn't absolute", o.Path), "use an absolute path")
	case o.Timeout < 0:
		return nil, problem.Mistake(fmt.Sprintf("script fence device: timeout %v", o.Timeout), "give a positive duration")
	}
	return &Device{o: o}, nil
}

// Check refuses a program that can't be run, or that everybody may change.
func (d *Device) Check() error { return proc.Check(d.o.Path) }

// Name is "script" and the path.
func (d *Device) Name() string { return "script " + d.o.Path }

// Status asks the program, after [Device.Check].
func (d *Device) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	if err := d.Check(); err != nil {
		return fence.PowerUnknown, problem.Mark(problem.FenceUnusable, err)
	}
	res, err := d.run(ctx, s, "status")
	if err != nil {
		return fence.PowerUnknown, err
	}
	d.noteStatus(res)
	d.lock.Store(report(res, locked))
	if s.Test {
		d.warning.Store(report(res, warning))
	}
	switch {
	case res.Code == 0:
		return fence.PowerOn, nil
	case report(res, loginRefused) != "": // then it can't know that the power is off
	case res.Code == statusOff && isBroken(res.LastLine()):
		return fence.PowerUnknown, fmt.Errorf("%w; the program is broken, so its exit status doesn't mean off", failed(res))
	case res.Code == statusOff:
		return fence.PowerOff, nil
	}
	return fence.PowerUnknown, failed(res)
}

// Off asks the program to cut the power.
func (d *Device) Off(ctx context.Context, s fence.Shot) error {
	return d.order(proc.For(ctx, "power of "+s.Target), s, "off")
}

// On asks the program to give power, unless a killed off may still take effect.
func (d *Device) On(ctx context.Context, s fence.Shot) error {
	if stuck := proc.Stuck("power of " + s.Target); stuck != nil {
		return fmt.Errorf("an earlier power-off may still take effect: %w", stuck)
	}
	return d.order(ctx, s, "on")
}

func (d *Device) order(ctx context.Context, s fence.Shot, action string) error {
	res, err := d.run(ctx, s, action)
	if err == nil && res.Code != 0 {
		err = failed(res)
	}
	return err
}

func (d *Device) run(ctx context.Context, s fence.Shot, action string) (proc.Result, error) {
	args := append(append([]string{}, d.o.Args...), action)
	env := proc.Env(
		"SOLEVIP_TARGET="+s.Target,
		"SOLEVIP_NODE="+s.Node,
		"SOLEVIP_EPOCH="+strconv.FormatUint(s.Epoch, 10),
		"SOLEVIP_GROUP="+s.Group,
	)
	if s.Test {
		env = append(env, "SOLEVIP_FENCE_TEST=1")
	}
	res, err := proc.Run(ctx, proc.Command{Path: d.o.Path, Args: args, Env: env, Timeout: d.o.Timeout})
	if ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
		err = problem.Mark(problem.FenceProgramFailed, err)
	}
	return res, err
}
