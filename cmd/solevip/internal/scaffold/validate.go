package scaffold

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/fence/agent"
)

// checkOptions are those of check --node, without the questions that only the node's own machine
// can answer. An agent may be missing here, or lack its files, so that is only a warning.
func checkOptions(ctx context.Context, agents *fencing.Agents) config.Options {
	return config.Options{Files: config.NeedFiles, CheckDevice: fencing.ValidateDevice, CheckAgent: func(a config.Agent) []config.AgentProblem {
		problems := agents.Validator(ctx)(a)
		for i, p := range problems {
			if p.Option == "" && !p.Doubt && agent.CheckName(a.Name) == nil {
				problems[i] = config.AgentProblem{What: "on this machine: " + p.What, Hint: "run solevip check on the members", Doubt: true}
			}
		}
		return problems
	}}
}

// validateLevel checks a level before anything is written, and records the members that it can't
// power on. An error names the flag at fault.
func validateLevel(ctx context.Context, s *setup, l *level) error {
	trial := *s
	trial.plan = plan{levels: []*level{l}}
	trial.Protection, trial.acceptsDetached = config.ProtectLease, false // The level may leave a member out.
	o := checkOptions(ctx, s.agents)
	o.Kept = &config.Texts{Files: map[string][]byte{}}
	for _, d := range l.devices {
		for _, f := range d.files {
			o.Kept.Files[filepath.Join(perm.ConfigDir, f.name)] = f.content
		}
	}
	text := trial.render(perm.ConfigDir)
	_, err := config.Parse("", text, o)
	mistakes, _ := errors.AsType[config.Errors](err)
	for _, p := range mistakes {
		// The script and the certificates are not in place yet.
		if _, key, _ := strings.Cut(p.Key, "]."+l.name); p.Section == "fencing" && key != ".path" {
			return fmt.Errorf("--%s: %s: %s", flagFor(l, key), strings.Replace(p.Key, ".levels[0][0]", "", 1), strings.TrimSuffix(p.What+"; "+p.Hint, "; "))
		}
	}
	conf, _ := config.Parse("", text, config.Options{}) // The final check reports other sections.
	if err := refuseSharedStatus(conf); err != nil {
		return err
	}
	for _, f := range conf.Fencing {
		if !fencing.CanPowerOn(ctx, f, s.agents) {
			s.plan.staysOff[f.Node] = true
		}
	}
	return nil
}

// flagFor returns the flag that sets a device's key, which begins with a dot.
func flagFor(l *level, key string) string {
	for _, st := range l.settings {
		if strings.HasPrefix(key+".", "."+st.key+".") {
			return st.flag
		}
	}
	return l.name
}

// refuseSharedStatus finds two webhooks that would read the same outlet. One being off would then
// prove the other off.
func refuseSharedStatus(conf config.Config) error {
	seen := map[string]bool{}
	for _, f := range conf.Fencing {
		for _, d := range f.Levels[0] {
			if d.Webhook == nil {
				continue
			}
			reading := strings.ReplaceAll(fmt.Sprint(*d.Webhook.Status), "{target}", f.Node)
			if seen[reading] {
				return errors.New("--webhook-status: two outlets would have the same reading; give each its own URL, body or response, as HOSTNAME=VALUE,HOSTNAME=VALUE")
			}
			seen[reading] = true
		}
	}
	return nil
}
