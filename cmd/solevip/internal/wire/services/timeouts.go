package services

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/daemon/service/agent"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// Timeouts finds the time-outs that agents advise, and asks each agent once.
//
// An agent may take seconds to answer, and a daemon that inherits leases can't wait for that. So
// each daemon, and the check before each reload, saves the answers in the run directory.
type Timeouts struct {
	runDir  string
	hurried bool
	budget  budget
	known   map[string]service.Timing // by PROVIDER:NAME
	asked   map[string]error
	changed bool // known differs from the file
}

// NewTimeouts begins with what is saved in a run directory, which may be "". If hurried is set, it
// asks only the other agents, and only for a moment.
func NewTimeouts(runDir string, hurried bool) *Timeouts {
	t := &Timeouts{runDir: runDir, hurried: hurried, budget: budget{usualBudget}, asked: map[string]error{}}
	if hurried {
		t.budget.left = hurriedBudget
	}
	var saved []byte
	if runDir != "" && proc.CheckFile(t.file(), proc.Me()) == nil {
		saved, _ = os.ReadFile(t.file()) // Without it, the agents are asked.
	}
	if json.Unmarshal(saved, &t.known) != nil || t.known == nil {
		t.known = map[string]service.Timing{}
	}
	return t
}

func (t *Timeouts) file() string { return filepath.Join(t.runDir, "agent-timeouts.json") }

// Lookup returns the function for package config. An agent that fails keeps its former answer.
func (t *Timeouts) Lookup(ctx context.Context) func(service.Agent) (service.Timing, error) {
	return func(a service.Agent) (service.Timing, error) {
		key := a.Provider + ":" + a.Type
		_, saved := t.known[key]
		if _, asked := t.asked[key]; !asked && !(saved && t.hurried) {
			t.asked[key] = t.ask(ctx, key, a)
		}
		if timing, ok := t.known[key]; ok {
			return timing, nil
		}
		return service.Timing{}, t.asked[key]
	}
}

func (t *Timeouts) ask(ctx context.Context, key string, a service.Agent) error {
	d, err := within(ctx, &t.budget, func(ctx context.Context) (agent.Description, error) { return agent.Describe(ctx, a) })
	timing := service.Timing{Start: d.Start, Stop: d.Stop, Inspect: d.Monitor}
	if err == nil && timing != t.known[key] {
		t.known[key], t.changed = timing, true
	}
	return err
}

// Save keeps the answers for the next daemon. Those of a former file stay, for a rollback. All users
// may read the file, because root may run check for another user's daemon.
func (t *Timeouts) Save() error {
	if !t.changed || t.runDir == "" {
		return nil
	}
	text, err := json.Marshal(t.known)
	if err != nil {
		return err
	}
	return durable.WriteFileWith(t.file(), text, func(f *os.File) error { return f.Chmod(0o644) })
}
