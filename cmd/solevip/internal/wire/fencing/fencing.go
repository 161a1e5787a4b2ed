// Package fencing builds fence devices and plans from the section fencing. It switches no power
// itself.
package fencing

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
	"github.com/solevip/solevip/fence/redfish"
	"github.com/solevip/solevip/fence/script"
	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/internal/problem"
)

// Plans builds the plan for each node that this node may fence.
func Plans(ctx context.Context, env *startup.Env, agents *Agents) (map[string]*fence.Plan, error) {
	out := map[string]*fence.Plan{}
	for _, f := range env.Conf.Fencing {
		if self, _ := env.Conf.Node(env.Node); f.Node == env.Node || self.Role == config.Arbiter {
			continue // this node never uses these devices, and has not read their secrets
		}
		var levels []fence.Level
		b := fence.Budgets{Total: f.Timeout, Proof: f.VerifyTimeout, Confirm: f.VerifyPause, Calls: map[fence.Device]time.Duration{}}
		for _, devices := range f.Levels {
			var level fence.Level
			for _, d := range devices {
				made, err := newDevice(ctx, agents, d)
				if env.Skip("a fence device of "+f.Node, err) {
					made, err = brokenDevice{problem.Mark(problem.FenceUnusable, err)}, nil
				}
				if err != nil {
					return nil, fmt.Errorf("fencing of %s: %w", f.Node, err)
				}
				level = append(level, made)
				b.Calls[made] = d.Timeout()
			}
			levels = append(levels, level)
		}
		plan, err := fence.NewPlan(levels, b)
		if err != nil {
			return nil, fmt.Errorf("fencing of %s: %w", f.Node, err)
		}
		for i, level := range levels {
			for j, made := range level {
				plan.SetOutlet(made, outlet(f.Levels[i][j]))
			}
		}
		fencers := slices.DeleteFunc(slices.Clone(env.Conf.Cluster.Nodes), func(n config.Node) bool {
			return n.Name == f.Node || n.Role == config.Arbiter
		})
		plan.ShareLogins(slices.IndexFunc(fencers, func(n config.Node) bool { return n.Name == env.Node }), len(fencers))
		out[f.Node] = plan
	}
	return out, nil
}

// outlet returns the settings that may select what a device switches, besides those in its name.
func outlet(d config.Device) string {
	switch {
	case d.Script != nil:
		return fmt.Sprintf("%q", d.Script.Args)
	case d.Webhook != nil:
		return d.Webhook.URL + d.Webhook.Body
	case d.Agent != nil:
		return fmt.Sprint(d.Agent.Options)
	}
	return ""
}

// Pings returns a function that pings a node. It is nil if the nodes have loopback addresses: they
// then share one kernel, which answers for all of them.
func Pings(env *startup.Env) func(ctx context.Context, node string) bool {
	if self, _ := env.Conf.Node(env.Node); self.Address.IsLoopback() {
		return nil
	}
	return func(ctx context.Context, node string) bool {
		n, _ := env.Conf.Node(node)
		return n.Address.IsValid() && health.Ping{Address: n.Address, Interface: n.Address.Zone()}.Probe(ctx) == nil
	}
}

// brokenDevice stands in for a device that failed to build. Leaving the device out would let the
// rest of its level count as proof.
type brokenDevice struct{ err error }

func (brokenDevice) Name() string { return "a device that can't be used" }

func (u brokenDevice) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	return fence.PowerUnknown, u.err
}

func (u brokenDevice) Off(context.Context, fence.Shot) error { return u.err }

func newDevice(ctx context.Context, agents *Agents, d config.Device) (fence.Device, error) {
	if d.Agent != nil {
		return agents.device(ctx, *d.Agent)
	}
	return builtinDevice(d)
}

// ValidateDevice returns why a built-in device can't be built from its keys.
func ValidateDevice(d config.Device) error {
	_, err := builtinDevice(d)
	return err
}

// builtinDevice builds any device but a fence agent.
func builtinDevice(d config.Device) (fence.Device, error) {
	switch {
	case d.IPMI != nil:
		return ipmiDevice(d.IPMI)
	case d.Redfish != nil:
		return redfishDevice(d.Redfish)
	case d.Script != nil:
		return script.New(script.Options{Path: d.Script.Path, Args: d.Script.Args, Timeout: d.Script.Timeout, OffMustSucceed: d.Script.OffMustSucceed})
	}
	return webhookDevice(d.Webhook)
}

func ipmiDevice(i *config.IPMI) (fence.Device, error) {
	device, err := ipmi.New(ipmi.Options{
		Address: i.Address, Username: i.Username, Password: i.Password.Reveal(), Key: i.Key.Reveal(), Ciphers: i.Ciphers,
		Privilege: i.Privilege, Timeout: i.ConnectTimeout / ipmi.Sends,
	})
	if errors.Is(err, ipmi.ErrKey) {
		return nil, config.KeyError{Key: "kg_file", Err: ipmi.ErrKey}
	}
	return device, err
}

func redfishDevice(r *config.Redfish) (fence.Device, error) {
	o := redfish.Options{
		Address: r.Address, Username: r.Username, Password: r.Password.Reveal(), Fingerprint: r.Fingerprint,
		ServerName: r.ServerName, System: r.System, UUID: r.UUID, Timeout: r.Timeout, Connect: r.ConnectTimeout,
	}
	var err error
	if o.CA, err = certs.Authority(r.CAFile, r.CA); err != nil {
		return nil, err
	}
	return redfish.New(o)
}

func webhookDevice(h *config.Webhook) (fence.Device, error) {
	o := webhook.Options{
		URL: h.URL, Method: h.Method, Body: h.Body, Headers: http.Header{}, Fingerprint: h.Fingerprint,
		ServerName: h.ServerName, TrustAck: h.TrustAck, Timeout: h.Timeout, Connect: h.ConnectTimeout,
	}
	for _, line := range h.Headers {
		o.Headers.Add(line.Name, line.Value.Reveal())
	}
	var err error
	if o.CA, err = certs.Authority(h.CAFile, h.CA); err != nil {
		return nil, err
	}
	if h.Status != nil {
		o.Status = &webhook.Status{URL: h.Status.URL, Method: h.Status.Method, Body: h.Status.Body, Off: h.Status.Off, On: h.Status.On}
	}
	return webhook.New(o)
}
