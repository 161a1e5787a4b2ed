package fencing

import (
	"context"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/agent"
)

// Agents caches the metadata of fence agents, which many devices may share. It is not safe for
// concurrent use.
type Agents struct{ read map[string]*agent.Metadata }

// NewAgents returns an empty cache.
func NewAgents() *Agents { return &Agents{map[string]*agent.Metadata{}} }

func (a *Agents) metadata(ctx context.Context, name string) (*agent.Metadata, error) {
	if m, ok := a.read[name]; ok {
		return m, nil
	}
	m, err := agent.Read(ctx, name)
	if err == nil {
		a.read[name] = m
	}
	return m, err
}

// Validator returns the check of an agent's options for package config. It compares them with the
// metadata, and then runs the agent's own validation.
func (a *Agents) Validator(ctx context.Context) func(config.Agent) []config.AgentProblem {
	const hint = "see docs/configuration.md#fence-agents"
	return func(c config.Agent) []config.AgentProblem {
		m, err := a.metadata(ctx, c.Name)
		if err != nil {
			return []config.AgentProblem{{What: err.Error(), Hint: hint}}
		}
		var all []config.AgentProblem
		for _, p := range m.Check(agentOptions(c)) {
			all = append(all, config.AgentProblem(p))
		}
		d, err := agent.New(m, agentOptions(c))
		if err != nil {
			return all
		}
		if err := d.Validate(ctx); err != nil {
			all = append(all, config.AgentProblem{What: "validate-all: " + err.Error(), Hint: hint})
		}
		return all
	}
}

// OffTime returns a function that says how long an agent may take to power off. The time is zero if
// the metadata can't be read; the validator reports that.
func (a *Agents) OffTime(ctx context.Context) func(config.Agent) time.Duration {
	return func(c config.Agent) time.Duration {
		m, err := a.metadata(ctx, c.Name)
		if err != nil {
			return 0
		}
		return m.Time(agentOptions(c))
	}
}

// CannotPowerOn reports whether an agent is known to lack the action on.
func (a *Agents) CannotPowerOn(ctx context.Context, name string) bool {
	m, err := a.metadata(ctx, name)
	return err == nil && !m.CanPowerOn()
}

func (a *Agents) device(ctx context.Context, c config.Agent) (fence.Device, error) {
	m, err := a.metadata(ctx, c.Name)
	if err != nil {
		return nil, err
	}
	return agent.New(m, agentOptions(c))
}

func agentOptions(c config.Agent) agent.Options {
	return agent.Options{
		Values: c.Options, Secrets: revealed(c.Secrets),
		Environment: c.Environment, SecretEnvironment: revealed(c.Variables),
		Timeout: c.Timeout, ReadTimeout: c.ReadTimeout, On: c.MustStart,
	}
}

func revealed(secrets map[string]config.Secret) map[string]string {
	all := map[string]string{}
	for name, secret := range secrets {
		all[name] = secret.Reveal()
	}
	return all
}
