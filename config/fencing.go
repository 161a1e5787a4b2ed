package config

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/program"
	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Fencing describes how a node's power is cut.
type Fencing struct {
	Node string `mapstructure:"name"`
	// Levels are tried in order until every device of one has proved the node off.
	Levels [][]Device `mapstructure:"levels" required:"true" hint:"write levels: [[{ipmi: {...}}]]: a list of levels, each a list of devices"`
	// Timeout is the budget of one attempt over all levels.
	Timeout time.Duration `mapstructure:"timeout" computed:"long enough to try every level" range:"1s-1h"`
	// VerifyTimeout is how long a level has, after its last command, to prove the node off or on.
	VerifyTimeout time.Duration `mapstructure:"verify_timeout" computed:"1m, or less to fit timeout" range:"500ms-10m"`
	// VerifyPause is the least time between the two readings that prove a node off.
	VerifyPause time.Duration `mapstructure:"verify_pause" default:"500ms" range:"10ms-10s"`
	// Then is the power state of a node that the rule has fenced, once the group is up elsewhere.
	// By default it is on even if an agent lacks that action, because only the fencing node knows.
	Then string `mapstructure:"then" computed:"on if the devices can power on" oneof:"off on"`
}

// ThenOn reports whether a fenced node is powered on again.
func (f Fencing) ThenOn() bool { return f.Then == "on" }

// Slowest returns the longest time that an attempt takes if Timeout does not end it. In that case
// every device answers just in time, every level wrongly reads off once before its power-off
// command, and no level proves anything.
func (f Fencing) Slowest() time.Duration {
	var all time.Duration
	for _, level := range f.Levels {
		for _, d := range level {
			all += 3*d.readTimeout() + d.Timeout() // identity, status, status again, off
		}
		all += f.VerifyPause + f.VerifyTimeout
	}
	return all
}

// Unanswered returns the longest wait for a level whose devices have lost power together with the
// node. The first device that does not answer ends the level.
func (f Fencing) Unanswered() time.Duration {
	var most time.Duration
	for _, level := range f.Levels {
		for _, d := range level {
			most = max(most, d.ConnectTimeout())
		}
	}
	return most
}

// Device is one way to cut power; exactly one of its fields is set.
type Device struct {
	IPMI    *IPMI    `mapstructure:"ipmi"`
	Redfish *Redfish `mapstructure:"redfish"`
	Agent   *Agent   `mapstructure:"agent"`
	Webhook *Webhook `mapstructure:"webhook"`
	Script  *Script  `mapstructure:"script"`
}

// Timeout is how long one action of the device may take. For an agent it is the time to power off.
func (d Device) Timeout() time.Duration {
	switch {
	case d.IPMI != nil:
		return d.IPMI.Timeout
	case d.Redfish != nil:
		return d.Redfish.Timeout
	case d.Agent != nil:
		return d.Agent.Timeout
	case d.Webhook != nil:
		return d.Webhook.Timeout
	case d.Script != nil:
		return d.Script.Timeout
	}
	return 0
}

// readTimeout is how long one reading of the power state may take.
func (d Device) readTimeout() time.Duration {
	if d.Agent != nil {
		return d.Agent.ReadTimeout
	}
	return d.Timeout()
}

// ConnectTimeout is how long the device may take to answer at all. For a program it is the time of
// a whole reading.
func (d Device) ConnectTimeout() time.Duration {
	if t := d.connectTimeout(); t != nil {
		return *t
	}
	return d.readTimeout()
}

func (d Device) connectTimeout() *time.Duration {
	switch {
	case d.IPMI != nil:
		return &d.IPMI.ConnectTimeout
	case d.Redfish != nil:
		return &d.Redfish.ConnectTimeout
	case d.Webhook != nil:
		return &d.Webhook.ConnectTimeout
	}
	return nil
}

// kind is the device's key in the file.
func (d Device) kind() string {
	switch {
	case d.IPMI != nil:
		return "ipmi"
	case d.Redfish != nil:
		return "redfish"
	case d.Agent != nil:
		return "agent"
	case d.Webhook != nil:
		return "webhook"
	}
	return "script"
}

// bmc returns the address of the device's management controller, or "" if it has none.
func (d Device) bmc() string {
	switch {
	case d.IPMI != nil:
		return d.IPMI.Address
	case d.Redfish != nil:
		return d.Redfish.Address
	}
	return ""
}

// Script is a program that cuts power. It is run as "path args... off|on|status".
type Script struct {
	Path    string        `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args    []string      `mapstructure:"args" hint:"write args: [...]"`
	Timeout time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-10m"`
	// OffMustSucceed lets a reading of off count only after "off" has exited with status 0.
	OffMustSucceed bool `mapstructure:"off_must_succeed" default:"true"`
}

const (
	// Real BMCs take seconds to cut the power, and up to 46 s to report it on again.
	verifyTimeout      = time.Minute
	shortVerifyTimeout = 10 * time.Second // the least that a level gets of a timeout in the file
	connectTimeout     = 3 * time.Second
)

func validateFencing(rep *report.Report, c *Config, o Options) {
	seen := deviceOwners{bmcs: owners{}, urls: owners{}, agents: owners{}}
	for i := range c.Fencing {
		f := &c.Fencing[i]
		p := "fencing." + f.Node
		if requireNode(rep, c, p, f.Node) {
			if n, _ := c.Node(f.Node); n.Role == Arbiter {
				rep.Error(p, f.Node+" is an arbiter: it never holds a group, so it is never fenced", "remove it")
			}
		}
		validate.NotEmpty(rep, p+".levels", f.Levels, "write a device: levels: [[{ipmi: {...}}]]")
		for j, level := range f.Levels {
			at := fmt.Sprintf("%s.levels[%d]", p, j)
			if len(level) == 0 && !rep.HasError(at) {
				rep.Error(at, "has no device", "write a device, or remove the level")
			}
			for k := range level {
				validateDevice(rep, c, &seen, f.Node, &level[k], fmt.Sprintf("%s[%d]", at, k))
			}
		}
		ask := o.AgentTime
		if !c.fences(o.Node, *f) {
			ask = nil // This node may not have the agents installed.
		}
		validateBudget(rep, f, p, ask)
		validateThen(rep, f, p)
	}
}

var deviceKinds = []string{"ipmi", "redfish", "agent", "webhook", "script"}

func validateDevice(rep *report.Report, c *Config, seen *deviceOwners, node string, dev *Device, path string) {
	var kinds []string
	for _, k := range deviceKinds {
		if rep.Has(path + "." + k) {
			kinds = append(kinds, k)
		}
	}
	switch {
	case len(kinds) == 0 && !rep.HasError(path):
		rep.Error(path, "names no kind of device", "write one of "+strings.Join(deviceKinds, ", "))
	case len(kinds) > 1:
		rep.Error(path, "is several devices at once: "+strings.Join(kinds, ", "), "begin each with a hyphen of its own")
	}
	if dev.IPMI != nil {
		validateIPMI(rep, c, seen, node, dev.IPMI, path+".ipmi")
	}
	if dev.Redfish != nil {
		validateRedfish(rep, c, seen, node, dev.Redfish, path+".redfish")
	}
	if dev.Agent != nil {
		validateAgent(rep, seen, node, dev.Agent, path+".agent")
	}
	if dev.Webhook != nil {
		validateWebhook(rep, seen, node, dev.Webhook, path+".webhook")
	}
	if dev.Script != nil {
		validate.AbsolutePath(rep, path+".script.path", dev.Script.Path)
	}
}

// validateBudget fills in the timeouts, and requires that every device of every level gets its
// turn.
func validateBudget(rep *report.Report, f *Fencing, path string, ask func(Agent) time.Duration) {
	var sum, asked time.Duration // asked is the time that agents want beyond the default.
	for j, level := range f.Levels {
		for k, dev := range level {
			if a := dev.Agent; a != nil {
				setAgentTimeouts(a, ask)
				asked += a.Timeout - a.ReadTimeout
			}
			sum += dev.Timeout()
			validateConnectTimeout(rep, dev, fmt.Sprintf("%s.levels[%d][%d].%s", path, j, k, dev.kind()))
		}
	}
	if f.VerifyTimeout == 0 {
		f.VerifyTimeout = verifyTimeout
		if n := time.Duration(len(f.Levels)); f.Timeout > 0 && n > 1 { // leave time for the later levels
			f.VerifyTimeout = max(shortVerifyTimeout, ((f.Timeout - sum) / n).Truncate(time.Second))
		}
		if f.Timeout > 0 {
			f.VerifyTimeout = min(f.VerifyTimeout, verifyTimeout, f.Timeout)
		}
	}
	switch {
	case f.Timeout == 0:
		f.Timeout = max(f.Slowest(), time.Second)
	case f.Timeout < sum-asked:
		rep.Error(path+".timeout", fmt.Sprintf("%v ends before the devices' own timeouts, %v together: the last may never get its turn", f.Timeout, sum-asked),
			"write a longer one, or shorten the devices' timeouts")
	case f.VerifyTimeout > f.Timeout:
		rep.Error(path+".verify_timeout", fmt.Sprintf("%v is longer than the timeout, %v", f.VerifyTimeout, f.Timeout), "shorten it")
	case f.Timeout < sum:
		rep.Warn(path+".timeout", fmt.Sprintf("%v may end before an agent has confirmed the power-off: the devices may take %v together", f.Timeout, sum),
			"remove it, or write a longer one")
	}
	if f.VerifyPause >= f.VerifyTimeout {
		rep.Error(path+".verify_pause", fmt.Sprintf("%v is not shorter than the time to confirm the power-off, %v", f.VerifyPause, f.VerifyTimeout), "shorten it, or write a longer verify_timeout")
	}
}

func validateConnectTimeout(rep *report.Report, dev Device, path string) {
	switch t := dev.connectTimeout(); {
	case t == nil:
	case *t == 0:
		*t = min(connectTimeout, dev.Timeout())
	case *t > dev.Timeout():
		rep.Error(path+".connect_timeout", fmt.Sprintf("%v is longer than the timeout of the whole action, %v", *t, dev.Timeout()), "shorten it, or write a longer timeout")
	}
}

// validateThen fills in the key then. If the file asks for on, every device must be able to power on.
func validateThen(rep *report.Report, f *Fencing, path string) {
	required := f.ThenOn()
	f.Then = cmp.Or(f.Then, "on")
	for j, level := range f.Levels {
		for k, dev := range level {
			switch {
			case dev.Agent != nil:
				dev.Agent.MustStart = required
			case dev.Webhook == nil || dev.Webhook.URL == "" || dev.Webhook.CanPowerOn():
			case required:
				rep.Error(fmt.Sprintf("%s.levels[%d][%d].webhook.url", path, j, k),
					"has no {action}, so it can't power the node on, which then: on requires",
					"put {action} where the url or the body says off (off or on is filled in), or remove then")
			default:
				f.Then = "off"
			}
		}
	}
}

// deviceOwners records the devices that validation has seen, to find one that two nodes share.
type deviceOwners struct {
	bmcs   owners // by address
	urls   owners
	agents owners // by name and options
}

// owners maps a device to the node that it fences.
type owners map[string]string

// add records a device, and refuses one that fences another node too. The format what has one verb,
// for that node.
func (o owners) add(rep *report.Report, device, node, path, what, hint string) {
	if device == "" {
		return
	}
	if other, ok := o[device]; ok && other != node {
		rep.Error(path, fmt.Sprintf(what, other)+": fencing one would power off the other", hint)
	}
	o[device] = node
}

// resolveFencing reads the files of the devices that this node may use: those of the other members.
func resolveFencing(rs *resolver, c *Config) {
	for _, f := range c.Fencing {
		if !c.fences(rs.o.Node, f) {
			continue
		}
		for i, level := range f.Levels {
			for j, dev := range level {
				if dev != (Device{}) {
					resolveDevice(rs, dev, fmt.Sprintf("fencing.%s.levels[%d][%d].%s", f.Node, i, j, dev.kind()))
				}
			}
		}
	}
}

func resolveDevice(rs *resolver, dev Device, path string) {
	clean := rs.rep.Clean(path, func() {
		switch {
		case dev.IPMI != nil:
			resolveIPMI(rs, dev.IPMI, path)
		case dev.Redfish != nil:
			resolveRedfish(rs, dev.Redfish, path)
		case dev.Agent != nil:
			resolveAgent(rs, dev.Agent, path)
		case dev.Webhook != nil:
			resolveWebhook(rs, dev.Webhook, path)
		case dev.Script != nil:
			rs.programs.Inspect(program.Invocation{Key: path + ".path", Path: dev.Script.Path, Args: dev.Script.Args})
		}
	})
	if clean && dev.Agent == nil && rs.o.CheckDevice != nil {
		reportBuild(rs.rep, path, rs.o.CheckDevice(dev))
	}
}
