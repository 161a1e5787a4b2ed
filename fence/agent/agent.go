// Package agent is a [fence.Device] that runs one of ClusterLabs' fence agents, as Pacemaker does
// (FenceAgentAPI.md). Call [Read] for the agent's metadata, and then [New].
//
// Options and secrets go to the agent's standard input, never to its arguments. Its environment
// gets only the variables that the operator names. The action is always given, because an agent
// reboots by default. Only off, on and status are sent to a device: during a reboot, there is no
// moment at which the power is known to be off. Exit status 0 from off means only that the command
// was accepted. From status, 0 means on, 2 means off, and anything else means unknown. The whole
// process group is killed when the time is up, so that no command arrives late.
//
// [Metadata.Check] compares the options with the agent's metadata. Agents and options whose off
// proves nothing are refused. An agent that may report off when it doesn't know, or that this
// package doesn't list, is accepted with a warning; see [Device.Guesses].
//
// The package can't control what an agent does with a password: fence_ipmilan puts it on the
// command line of ipmitool. The packages ipmi and redfish don't, and answer sooner.
package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/mask"
)

// defaultTimeout is for a run that doesn't wait for the power to change.
const defaultTimeout = 30 * time.Second

// Exit statuses of `status`.
const (
	statusOn  = 0
	statusOff = 2
)

// Options are an agent's options, under the names that its metadata has for them.
type Options struct {
	Values  map[string]string
	Secrets map[string]string // more of them, whose values no error may show
	// Environment has variables for the agent, and SecretEnvironment more of them, whose values no error may show.
	Environment       map[string]string
	SecretEnvironment map[string]string
	Timeout           time.Duration // of one run; [Metadata.Time] unless given
	ReadTimeout       time.Duration // of one that only reads; unless given Timeout, or 30 s without one
	On                bool          // the agent must be able to switch on, too
}

// Device is one machine or outlet behind an agent.
type Device struct {
	agent   *Metadata
	options Options
	name    string
	remark  atomic.Value // a string
	saidOff atomic.Bool  // the last status printed that the power is off
}

// New checks the options against the agent's metadata. It doesn't speak to the device.
func New(m *Metadata, o Options) (*Device, error) {
	var wrong []error
	for _, p := range m.Check(o) {
		if !p.Doubt {
			wrong = append(wrong, errors.New(p.String()))
		}
	}
	if err := errors.Join(wrong...); err != nil {
		return nil, fmt.Errorf("%s fence device: %w", m.Name, err)
	}
	o.Values, o.Secrets = maps.Clone(o.Values), maps.Clone(o.Secrets)
	o.Environment, o.SecretEnvironment = maps.Clone(o.Environment), maps.Clone(o.SecretEnvironment)
	return &Device{agent: m, options: o, name: name(m, o)}, nil
}

// name is the agent, where its device is, and which machine or outlet of it.
func name(m *Metadata, o Options) string {
	parts := []string{m.Name}
	if ip := o.Values["ip"]; ip != "" {
		parts = append(parts, ip)
	}
	if plug := cmp.Or(o.Values["plug"], o.Values["uuid"]); plug != "" { // fence_openstack takes either
		parts = append(parts, "plug "+plug)
	}
	return strings.Join(parts, " ")
}

// Name is the agent, the device's address and the plug: "fence_apc 10.1.0.9 plug 5".
func (d *Device) Name() string { return d.name }

// Identity is the name: what an agent knows of a machine is the plug that it was given.
func (d *Device) Identity(context.Context) (string, error) {
	if d.name == d.agent.Name {
		return "", fmt.Errorf("%s has neither ip nor plug: %w", d.name, fence.ErrNoIdentity)
	}
	return d.name, nil
}

// Guesses is what else the agent's off may mean, by the table in worth.go.
func (d *Device) Guesses() string { return d.agent.worth.doubt }

// saysOff is how agents that say anything say off.
var saysOff = regexp.MustCompile(`(?im)\bstatus:?\s+off\s*$`)

// Status asks the agent for the power.
func (d *Device) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	res, err := d.run(ctx, s, "status")
	if err != nil {
		return fence.PowerUnknown, err
	}
	d.remark.Store("")
	d.saidOff.Store(saysOff.Match(res.Output))
	if last := d.lastLine(res); res.Code == statusOn && last != "" && !strings.EqualFold(last, "Status: ON") {
		d.remark.Store(fmt.Sprintf("status printed %.80q, and its exit status 0 means on", last))
	}
	return d.power(res)
}

// Doubt says why the last reading of off counts only after a successful off. An exit status alone may
// come from any command that failed. An agent that prints the state needs no such test, because its
// action off would only repeat the reading.
func (d *Device) Doubt() string {
	if d.saidOff.Load() {
		return ""
	}
	return "the agent did not print that state, and its action off has not succeeded"
}

// Remark quotes the last reading of on, unless it had the usual words.
func (d *Device) Remark() string {
	text, _ := d.remark.Load().(string)
	return text
}

// power is what a run of status says.
func (d *Device) power(res proc.Result) (fence.PowerState, error) {
	switch {
	case res.Code == statusOn:
		return fence.PowerOn, nil
	case res.Code != statusOff:
		return fence.PowerUnknown, d.failed(res)
	case res.LastLine() != "" && !saysOff.Match(res.Output):
		// A shell and a Python that can't read a program end with 2 as well, but not silently.
		return fence.PowerUnknown, fmt.Errorf("%w, which would mean off, but the agent's output doesn't confirm that", d.failed(res))
	}
	return fence.PowerOff, nil
}

// Off asks the agent to cut the power. Most agents return only when they have read that it is off.
func (d *Device) Off(ctx context.Context, s fence.Shot) error {
	res, err := d.run(proc.For(ctx, "power of "+s.Target), s, "off")
	if err != nil {
		return err
	}
	return d.accepted(res)
}

// accepted is nil when a run of off has switched off, or found off what can be believed.
func (d *Device) accepted(res proc.Result) error {
	switch {
	case res.Code == 0 && d.Guesses() != "" && idle.Match(res.Output):
		return errIdle
	case res.Code == 0:
		return nil
	}
	return d.failed(res)
}

// idle is how the agents' library says that there was nothing to do.
var idle = regexp.MustCompile(`(?im)^success: already off`)

// errIdle is the success of an agent that guesses: to it the machine was off by then.
var errIdle = problem.Mark(problem.FenceMayGuess, errors.New("the agent sent no power-off command, because it considered the machine off already"))

// CanStart asks the agent's metadata.
func (d *Device) CanStart() error {
	if !d.agent.actions["on"] {
		return fmt.Errorf("%w: %s has no action on", fence.ErrNoOn, d.agent.Name)
	}
	return nil
}

// On asks the agent to give power, unless a killed off may still take effect.
func (d *Device) On(ctx context.Context, s fence.Shot) error {
	if err := d.CanStart(); err != nil {
		return err
	}
	if stuck := proc.Stuck("power of " + s.Target); stuck != nil {
		return fmt.Errorf("an earlier power-off may still take effect: %w", stuck)
	}
	return d.order(ctx, s, "on")
}

func (d *Device) order(ctx context.Context, s fence.Shot, action string) error {
	res, err := d.run(ctx, s, action)
	if err == nil && res.Code != 0 {
		err = d.failed(res)
	}
	return err
}

// Validate has the agent look at its options by itself: it knows more than its metadata says, for
// instance that an address is missing. It doesn't speak to the device.
func (d *Device) Validate(ctx context.Context) error {
	const action = "validate-all"
	if !d.agent.actions[action] {
		return nil
	}
	return d.order(ctx, fence.Shot{}, action)
}

func (d *Device) run(ctx context.Context, s fence.Shot, action string) (proc.Result, error) {
	if err := proc.Check(d.agent.path); err != nil {
		return proc.Result{}, problem.Mark(problem.FenceUnusable, err)
	}
	res, err := proc.Run(ctx, proc.Command{
		Path:    d.agent.path,
		Env:     proc.Env(d.environment()...),
		Stdin:   d.input(action, s.Target),
		Timeout: d.limit(action),
	})
	if err == nil {
		return res, nil
	}
	if err = d.killed(res, err); ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
		err = problem.Mark(problem.FenceProgramFailed, err)
	}
	return res, err
}

// limit is how long one run may take.
func (d *Device) limit(action string) time.Duration {
	if action == "off" || action == "on" {
		return cmp.Or(d.options.Timeout, d.agent.Time(d.options))
	}
	return cmp.Or(d.options.ReadTimeout, d.options.Timeout, defaultTimeout)
}

// environment has the agent's variables in the form that a process gets.
func (d *Device) environment() []string {
	var all []string
	for _, given := range []map[string]string{d.options.Environment, d.options.SecretEnvironment} {
		for _, name := range slices.Sorted(maps.Keys(given)) {
			all = append(all, name+"="+given[name])
		}
	}
	return all
}

// input is what the agent reads. The action comes last, where nothing can overrule it.
func (d *Device) input(action, target string) []byte {
	var b bytes.Buffer
	line := func(name, value string) { fmt.Fprintf(&b, "%s=%s\n", name, quoted(value)) }
	if _, ok := d.agent.parameters["nodename"]; ok && target != "" && d.options.Values["nodename"] == "" && !hosts[filepath.Base(d.agent.Name)] {
		line("nodename", target)
	}
	for _, given := range []map[string]string{d.options.Values, d.options.Secrets} {
		for _, name := range slices.Sorted(maps.Keys(given)) {
			line(name, given[name])
		}
	}
	line("action", action)
	return b.Bytes()
}

// hosts are agents whose nodename isn't the machine to fence but the hypervisor that it runs on.
var hosts = map[string]bool{"fence_pve": true}

// quoted keeps what the agents' library would take off a value: space around it, and one pair of
// quotes.
func quoted(value string) string {
	if value != strings.TrimSpace(value) || len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
		return `"` + value + `"`
	}
	return value
}

// noise is what the agents' library writes around what it has to say: date and level before each line,
// and last lines that only say that it failed.
var noise = regexp.MustCompile(`(?m)^[0-9-]+ [0-9:,]+ (ERROR|WARNING): (validate-all failed$|Please use '-h' for usage$)?`)

// lastLine is the agent's last line of output, without secrets.
func (d *Device) lastLine(res proc.Result) string {
	res.Output = noise.ReplaceAll([]byte(d.scrub(string(res.Output))), nil) // before it is shortened
	return res.LastLine()
}

// refusesLogin is how agents pass on a service's refusal. Their own "Unable to connect/login" also
// stands for a device that is unreachable, which must be retried at once.
var refusesLogin = regexp.MustCompile(`(?i)\bunauthorized\b|\(HTTP 401\)|\binvalid_(client|grant)\b`)

// failed is an exit status with the agent's last word.
func (d *Device) failed(res proc.Result) error {
	if last := d.lastLine(res); refusesLogin.MatchString(last) {
		return problem.Mark(problem.FenceLoginRefused, fmt.Errorf("exit status %d: %s", res.Code, last))
	} else if last != "" {
		return problem.Mark(problem.FenceProgramFailed, fmt.Errorf("exit status %d: %s", res.Code, last))
	}
	return problem.Mark(problem.FenceProgramFailed, fmt.Errorf("exit status %d", res.Code))
}

// scrub removes the secrets from a text of the agent's.
func (d *Device) scrub(text string) string {
	secrets := slices.Collect(maps.Values(d.options.Secrets))
	return mask.Secrets(text, slices.AppendSeq(secrets, maps.Values(d.options.SecretEnvironment)))
}

// killed is the error of a run that didn't end by itself. When the agent has repeated a secret, its
// last line is left out: it may have been cut in the middle of one.
func (d *Device) killed(res proc.Result, err error) error {
	if output := string(res.Output); d.scrub(output) == output {
		return err
	}
	return proc.WithoutOutput(err)
}
